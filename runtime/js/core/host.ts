// The functions of the node. Each part declares its own by adding them to the interface Host, and
// implements them in Go. Package native describes their arguments and results.

export interface Host {
  /** Writes a line to the guest's output (1) or its errors (2). */
  print(stream: 1 | 2, line: string): void;
  /** Replaces the positions in a stack trace with those of the app's files. */
  mapStack(stack: string): string;
  /** Returns the script's settings. */
  settings(): Settings;
  /** Returns alternating names and values of the variables and secrets. */
  environment(): string[];
  /** Returns when the scheduled run was due, in milliseconds since 1970. */
  dueTime(): number;
  /** Returns the text of the run's schedule, which may be empty. */
  schedule(): string;
  /** Returns milliseconds that never go back. They began when the node started. */
  clock(): number;
  /** Has the node call runTimer after so many milliseconds, or never. It replaces the earlier time. */
  wakeAfter(milliseconds: number): void;
  /** Has the node call runTicks before the current task ends. */
  requestTicks(): void;
  /** Ends the run after the current task. With a reason, the run has failed. */
  finish(failure?: string): void;
}

/** See script.Settings. */
export interface Settings {
  project?: boolean;
  modules?: string[];
  node?: boolean;
  nodeTimers?: boolean;
  blobMessages?: boolean;
  clonedJobs?: boolean;
  listeners?: boolean;
  process?: boolean;
  commonJS?: boolean;
  followsPWD?: boolean;
  bindings?: { name: string; kind: string; target?: string; delay?: number }[];
  cron?: string;
  wipesAlarm?: boolean;
}

// The node removes this global before the app loads.
export const host = (globalThis as unknown as { __host: Host }).__host;
