;; A command with a large table.
(module
  (table 10000 funcref)
  (func (export "_start")))
