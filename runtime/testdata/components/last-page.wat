;; Grows an imported memory as far as it can, and writes and reads at an address that i32.load8_s gives.
(component
  (core module $owner (memory (export "memory") 65535))
  (core instance $owner (instantiate $owner))
  (core module $main
    (import "owner" "memory" (memory 1))
    (func (export "run") (result i32) (local $address i32)
      (drop (memory.grow (i32.const 1)))
      (i32.store8 (i32.const 0) (i32.const -128))
      (i32.store (local.tee $address (i32.load8_s (i32.const 0))) (i32.const 42))
      (local.get $address) ;; behind the block, the compiler computes the address again, without a check
      (block (br_if 0 (local.get $address)))
      (i32.ne (i32.load) (i32.const 42))))
  (core instance $main (instantiate $main (with "owner" (instance $owner))))
  (func $run (result (result)) (canon lift (core func $main "run")))
  (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run)))
)
