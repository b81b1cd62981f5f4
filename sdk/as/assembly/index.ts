// Key-value stores, SQL, HTTP and messaging for wasmatrix guests.
//
//   import { KV, print } from "wasmatrix/assembly";
//
//   const kv = new KV("kv");
//   const visits = kv.increment("visits", 1);
//   if (visits.ok) print(`${visits.value} visits`);
//   else print(visits.error);
//
// AssemblyScript has no exceptions, so each call returns a Result. Check ok or status before you
// use the value. A guest has a single thread, which calls block. docs/reference/guests.md explains how to
// build and run a guest.
export { Status, Result } from "./result";
export { KV, Entry, Keys, ANY_REVISION, ABSENT } from "./kv";
export { SQL, Outcome, Value, Kind } from "./sql";
export { HTTP, Request, Response } from "./http";
export { IncomingRequest, respond, respondMore } from "./serve";
export { Messaging, Subscription, Message, FOREVER, dropped } from "./messaging";
export { print, eprint, args, exit, sleep, abort } from "./wasi";
