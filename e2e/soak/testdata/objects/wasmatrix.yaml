app: objects
components:
  web:
    module: index.js
    count: 2
    http: objects.test/
    objects: {COUNTERS: Counter, BOXES: Box}
