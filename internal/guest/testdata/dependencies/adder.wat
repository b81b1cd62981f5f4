;; A library, in a later version than sum.wat asks for.
(component
  (core module $m
    (func (export "add") (param i32 i32) (result i32) (i32.add (local.get 0) (local.get 1)))
    (func (export "subtract") (param i32 i32) (result i32) (i32.sub (local.get 0) (local.get 1))))
  (core instance $i (instantiate $m))
  (func $add (param "a" u32) (param "b" u32) (result u32) (canon lift (core func $i "add")))
  (func $subtract (param "a" u32) (param "b" u32) (result u32) (canon lift (core func $i "subtract")))
  (func $signed (param "a" s32) (param "b" s32) (result s32) (canon lift (core func $i "add")))
  (instance (export "acme:math/add@1.2.0") (export "add" (func $add)))
  (instance (export "acme:math/subtract") (export "add" (func $subtract)))
  (instance (export "acme:math/signed") (export "add" (func $signed))))
