// Stock prints how long wazero takes to compile the core modules of a component, with as many
// workers as a node. The benchmark builds it without the patch for wazero.
package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
)

func main() {
	wasm, err := os.ReadFile(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	ctx := experimental.WithCompilationWorkers(context.Background(), min(4, runtime.NumCPU()))
	r := wazero.NewRuntime(ctx)
	debug.SetGCPercent(400)
	const header, coreModule = 8, 1
	began := time.Now()
	for sections := wasm[header:]; len(sections) > 0; {
		size, n := binary.Uvarint(sections[1:])
		id, body := sections[0], sections[1+n:][:size]
		if sections = sections[1+n+len(body):]; id != coreModule {
			continue
		}
		if _, err := r.CompileModule(ctx, body); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(time.Since(began))
}
