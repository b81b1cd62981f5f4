;; Stores 64 bits in the host, reads them as an i32, and uses that as an index into a table.
(component
  (core func $set (canon context.set i64 0))
  (core func $get (canon context.get i32 0))
  (core module $main
    (import "host" "set" (func $set (param i64)))
    (import "host" "get" (func $get (result i32)))
    (table funcref (elem $succeed))
    (func $succeed (result i32) (i32.const 0))
    (func (export "run") (result i32)
      (call $set (i64.const 0x0123_4567_0000_0000))
      (call_indirect (result i32) (call $get))))
  (core instance $main (instantiate $main (with "host" (instance (export "set" (func $set)) (export "get" (func $get))))))
  (func $run (result (result)) (canon lift (core func $main "run")))
  (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run)))
)
