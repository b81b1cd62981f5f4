;; A command that imports the second names of types, as components of Spin's SDK 2 do.
(component
  (import "wasi:http/types@0.2.0-rc-2023-10-18" (instance
    (export "fields" (type $fields (sub resource)))
    (export "headers" (type (eq $fields)))
    (export "trailers" (type (eq $fields)))
    (type $number u16)
    (export "status-code" (type (eq $number)))))
  (core module $m (func (export "run") (result i32) i32.const 0))
  (core instance $i (instantiate $m))
  (func $run (result (result)) (canon lift (core func $i "run")))
  (instance $cli (export "run" (func $run)))
  (export "wasi:cli/run@0.2.0" (instance $cli)))
