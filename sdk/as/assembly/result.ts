import { result_len, result_read, result_number } from "./imports";

/** The outcome of a call. docs/reference/guest-abi.md lists the numbers. */
export enum Status {
  OK = 0,
  InvalidRequest = -1, // invalid arguments
  UnknownGrant = -2, // this instance has no grant of this capability
  PermissionDenied = -3, // the grant doesn't allow this
  Unavailable = -4, // the provider is not available
  Timeout = -5, // no answer in time; a write may have been carried out
  NotFound = -6, // the key doesn't exist
  Conflict = -7, // the key is at another revision, or another transaction is in the way
  Exhausted = -8, // a limit was exceeded
  Internal = -9, // a fault of the provider or its node
}

/** The result of a call. */
export class Result<T> {
  /** The error message; empty if the call succeeded. */
  error: string = "";

  constructor(
    public status: Status,
    /** The requested value, if ok. */
    public value: T,
  ) {
    if (status < 0) this.error = message();
  }

  get ok(): bool {
    return this.status >= 0;
  }
}

/** Converts the return value of a call. */
export function called<T>(returned: i32, value: T): Result<T> {
  return new Result<T>(returned < 0 ? returned : Status.OK, value);
}

/** The bytes of the last call's result. */
export function result(): ArrayBuffer {
  const bytes = new ArrayBuffer(result_len());
  result_read(changetype<usize>(bytes), 0, bytes.byteLength);
  return bytes;
}

/** The number of the last call's result. */
export function number(): i64 {
  return result_number();
}

function message(): string {
  return String.UTF8.decode(result());
}

/** Splits a list. Each item is its length (4 bytes, little-endian) followed by its bytes. */
export function items(list: ArrayBuffer): ArrayBuffer[] {
  const all: ArrayBuffer[] = [];
  let at = 0;
  while (at + 4 <= list.byteLength) {
    const len = load<u32>(changetype<usize>(list) + at);
    all.push(list.slice(at + 4, at + 4 + len));
    at += 4 + len;
  }
  return all;
}

/** Makes a list of strings. */
export function list(strings: string[]): ArrayBuffer {
  let size = 0;
  for (let n = 0; n < strings.length; n++) size += 4 + String.UTF8.byteLength(strings[n]);
  const bytes = new ArrayBuffer(size);
  let at = changetype<usize>(bytes);
  for (let n = 0; n < strings.length; n++) {
    const item = utf8(strings[n]);
    store<u32>(at, item.byteLength);
    memory.copy(at + 4, changetype<usize>(item), item.byteLength);
    at += 4 + item.byteLength;
  }
  return bytes;
}

export function utf8(s: string): ArrayBuffer {
  return String.UTF8.encode(s);
}

/** The address of a buffer. Keep the buffer in a variable until the call has returned. */
// @ts-ignore: decorator
@inline
export function at(bytes: ArrayBuffer): usize {
  return changetype<usize>(bytes);
}
