;; Each exported function calls one whose check fails if the argument is not 0.
(module
  (memory 1)
  (table 3 funcref)
  (elem (i32.const 0) $nothing)
  (elem (i32.const 2) $load)
  (type $none (func))
  (func $nothing)

  (func (export "load") (param i32) (call $load (local.get 0)))
  (func $load (param i32) (drop (i32.load (local.get 0))))

  (func (export "call") (param i32) (call $call (local.get 0)))
  (func $call (param i32) (call_indirect (type $none) (local.get 0)))

  ;; The call takes the registers, and has arguments on the stack.
  (func (export "after_call") (param i32) (call $after_call (local.get 0)))
  (func $many (param i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32) (result i32) (local.get 11))
  (func $after_call (param i32)
    (i32.store
      (call $many (local.get 0) (local.get 0) (local.get 0) (local.get 0) (local.get 0) (local.get 0)
                  (local.get 0) (local.get 0) (local.get 0) (local.get 0) (local.get 0) (local.get 0))
      (i32.const 1)))

  ;; The stack grows, and so moves, before the check of the outermost call fails.
  (func (export "deep") (param i32) (call $deep (local.get 0)))
  (func $descend (param i32)
    (if (local.get 0) (then (call $descend (i32.sub (local.get 0) (i32.const 1))))))
  (func $deep (param i32)
    (call $descend (i32.const 50000))
    (drop (i32.load (local.get 0)))))
