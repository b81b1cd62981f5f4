;; Has the exports of a program for Spin's SDK for TinyGo.
(module
  (func (export "_start"))
  (func (export "handle-http-request")))
