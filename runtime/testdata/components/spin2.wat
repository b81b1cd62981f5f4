;; Imports a function that only a release candidate of WASI had, as the SDKs for Spin 2 do.
(component
  (import "wasi:io/poll@0.2.0-rc-2023-10-18" (instance (export "poll-one" (func)))))
