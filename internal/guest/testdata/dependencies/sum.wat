;; A command that exits with what its dependency makes of 40 and 2.
(component
  (import "acme:math/add@1.0.0" (instance $math (export "add" (func (param "a" u32) (param "b" u32) (result u32)))))
  (import "wasi:cli/exit@0.2.12" (instance $exit (export "exit-with-code" (func (param "status-code" u8)))))
  (core func $add (canon lower (func $math "add")))
  (core func $exit (canon lower (func $exit "exit-with-code")))
  (core module $m
    (import "" "add" (func $add (param i32 i32) (result i32)))
    (import "" "exit" (func $exit (param i32)))
    (func (export "run") (result i32) (call $exit (call $add (i32.const 40) (i32.const 2))) (i32.const 0)))
  (core instance $i (instantiate $m (with "" (instance (export "add" (func $add)) (export "exit" (func $exit))))))
  (func $run (result (result)) (canon lift (core func $i "run")))
  (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run))))
