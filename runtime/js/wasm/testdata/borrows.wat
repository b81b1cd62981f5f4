(module
  (import "js" "memory" (memory 2 3))
  (data (i32.const 65536) "a"))
