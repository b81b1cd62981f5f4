//go:build all

package terminal

import "testing"

func TestLogsShowTheWantedLines(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "wasmatrix run --attach --name writer actor.wasm -- lines 3", shows: "line 3"},
		line{typed: "wasmatrix logs writer", prints: "line 1 line 2 line 3"},
		line{typed: "wasmatrix logs -n 2 writer", prints: "line 2 line 3"},
		line{typed: "wasmatrix logs writer -n 1 --timestamps", prints: "20…:… line 3"},
		line{typed: "wasmatrix logs --since 10m --tail 1 writer", prints: "line 3"},
		line{typed: "wasmatrix logs --since '2 D' -n 1 writer", prints: "line 3"},
		line{typed: "wasmatrix logs --since 0s writer; echo end", prints: "end"},
		line{typed: "wasmatrix logs --since soon writer", shows: `error: --since "soon": must be a duration such as 10m`, code: 2},
		line{typed: "wasmatrix events --instance $(wasmatrix ps -a -q --name writer) --tail 1",
			prints: "20… instance.stopped … exit_code=0"},
	)
}
