package runtime

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/share"
)

// A deploy with many modules made the starts of all other apps wait for its last compiler.
//
//test:native
func TestAppsTakeTurnsAtTheCompilers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &Engine{life: t.Context(), children: share.NewPool(share.Limits{Size: maxChildren})}
		finish, began := make(chan struct{}), make(chan string, 5)
		defer close(finish)
		for _, app := range []string{"feed", "feed", "feed", "feed", "shop"} {
			load := func(context.Context) ([]byte, error) {
				began <- app
				<-finish
				return nil, errors.ErrUnsupported
			}
			go func() { _ = e.compileInChild(share.WithApp(t.Context(), app), "", load) }()
			synctest.Wait()
		}
		finish <- struct{}{}
		if _, _, next := <-began, <-began, <-began; next != "shop" {
			t.Errorf("the free compiler went to %s", next)
		}
	})
}

func TestModuleLoadsWhileThoseOfAnotherAppWait(t *testing.T) {
	e, module := openEngine(t, ""), tiny(oneFunction, exportStart, emptyCode)
	e.compiling.Take(t.Context(), "feed", e.compiling.Size)
	defer e.compiling.Give("feed", e.compiling.Size)
	ctx, cancel := context.WithTimeout(share.WithApp(t.Context(), "shop"), time.Minute)
	defer cancel()
	m, err := e.Compile(ctx, hashOf(module), func(context.Context) ([]byte, error) { return module, nil })
	if err != nil {
		t.Fatal(err)
	}
	m.Release()
}
