;; Imports a function that only a release candidate of WASI had, as components for Spin 2 do.
(component
  (import "wasi:clocks/monotonic-clock@0.2.0-rc-2023-10-18" (instance (export "subscribe" (func)))))
