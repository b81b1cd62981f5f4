// What the node calls for the instances of WebAssembly. See package wasm.

export interface Running {
  callImport(index: number): boolean;
  growMemory(bytes: number): Uint8Array;
  suspend(): void;
}

/** The instances whose calls are in progress, the innermost last. */
export const calling: Running[] = [];

/** The instances that the host has, the oldest first. */
export const awake = new Set<Running>();

export const callImport = (index: number): boolean => calling[calling.length - 1].callImport(index);
export const growMemory = (bytes: number): Uint8Array => calling[calling.length - 1].growMemory(bytes);

export function suspendInstances(): void {
  for (const instance of awake) instance.suspend();
}
