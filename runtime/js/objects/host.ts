// The functions of package jsobjects, and those of ../object.go.

import type { Upload } from '../http';
import type { Frame } from '../websocket/socket';

export { host } from '../core/host';

export type Cell = string | number | Uint8Array | null;

/** A call, an alarm or a frame. If the body of a call is -1, its value says why it is refused. */
export type ObjectEvent =
  | [kind: 0, call: number, value: string, body: number, caller: string]
  | [kind: 1, call: number, retries: number]
  | [kind: 2, socket: number, frame: Frame];

declare module '../core/host' {
  interface Host {
    /** Returns the names of the classes by their bindings. They are empty for those of other apps. */
    objectClasses(): Record<string, string>;
    objectNewID(binding: string, name?: string): string;
    objectHasID(binding: string, id: string): boolean;

    /** Gives the next call or reply a stream. The promise is fulfilled when its receiver is done. */
    objectStream(body: Upload): Promise<void>;
    /** target is a binding with an id, and a service without one. */
    objectCall(
      target: string,
      id: string | undefined,
      name: string | undefined,
      value: string,
      upgrade: boolean,
    ): Promise<string | [value: string, rest: number]>;
    /** Must follow if objectCall throws. */
    objectUncall(): void;
    objectOpen(rest: number): [body: number, link: number];

    linkReceive(link: number): Promise<Frame>;
    linkSend(link: number, frame: Frame): Promise<void> | undefined;
    linkHandOver(link: number, headers: string[]): void;

    /** Returns undefined for an entrypoint. */
    objectSelf(): [className: string, id: string, name?: string] | undefined;
    objectReply(call: number, value: string, accepted?: number, link?: number): void;
    objectAbort(reason: string): never;
    /** Resets the object if it has reached its memory limit. */
    objectOutOfMemory(): void;
    objectStreams(more: number): void;
    /** Has the node call afterTask when the current task has ended and committed. */
    objectAgain(): void;
    /** Holds back all events, and the operations below a number: by default all so far. 0 ends that. */
    objectBlock(below?: number): number;

    storageRun(text: string, args: Cell[], own: true): Cell[];
    storageRun(text: string, args: Cell[], own: false): [cells: Cell[], names: string[], written: number, rest: number];
    storageNext(result: number): [cells: Cell[], rest: number];
    /** Says whether the next transaction outlasts its task. */
    storageHold(held: boolean): void;
    storageSync(): Promise<void>;
    /** Reports whether the task has writes that are not committed. */
    storageWriting(): boolean;
    storageEmptied(): void;

    /** A socket with tags hibernates. */
    acceptedAdd(tags?: string[]): number;
    acceptedList(tag?: string): number[];
    acceptedAuto(texts?: string[]): [request: string, response: string] | undefined;
    acceptedSend(socket: number, frame: Frame): void;
    acceptedRelease(socket: number): void;
    acceptedAbout(socket: number): [attachment: string, tags: string[], autoAnswered: number] | undefined;
    acceptedAttach(socket: number, attachment: string): void;
  }
}
