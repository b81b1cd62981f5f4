;; Its main function is that of a dependency.
(component
  (import "wasi:cli/run@0.2.0" (instance $run (export "run" (func (result (result))))))
  (export "wasi:cli/run@0.2.0" (instance $run)))
