//go:build all

package terminal

import "testing"

func TestInstancesAreListedAsPeopleAsk(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "wasmatrix run --name lister actor.wasm -- forever", shows: "lister … running"},
		line{typed: "wasmatrix ps --name lister", shows: "ID NAME … lister"},
		line{typed: "wasmatrix ps -a -o json --name lister | grep -c instance_id", prints: "1"},
		line{typed: "wasmatrix ps -q --name lister | grep -cx '[0-9a-f-]\\{36\\}'", prints: "1"},
		line{typed: "wasmatrix inspect $(wasmatrix ps -q --name lister)", shows: "name: lister"},
		line{typed: "wasmatrix module ls -q | grep -cvx 'sha256:[0-9a-f]\\{64\\}'", prints: "0", code: 1},
		line{typed: "wasmatrix ps -aojson --name lister | grep -c instance_id", prints: "1"},
		line{typed: "wasmatrix stop listing", shows: "error: … listing", code: 1},
	)
}

func TestValuesMeanWhatPeopleExpect(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "wasmatrix run --cpu 0.5 --run-timeout 1d --name limited actor.wasm -- forever", shows: "limited … running"},
		line{typed: "wasmatrix inspect limited", shows: "500 millicores … run timeout: 24h0m0s"},
		line{typed: "WASMATRIX_OUTPUT='\"JSON\"' wasmatrix ps --name limited", shows: `"cpu_millicores": 500`},
		line{typed: "wasmatrix run --cpu half actor.wasm", shows: `error: --cpu "half": must be … such as 0.5`, code: 2},
		line{typed: "wasmatrix run --timeuot 5 actor.wasm", shows: "did you mean --timeout?", code: 2},
		line{typed: "wasmatrix rm limited", shows: `unknown command "rm"; did you mean "stop"?`, code: 2},
	)
}

func TestInterruptEndsCommandsThatWait(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.types(line{typed: "wasmatrix run --name waiter actor.wasm -- say hello forever", shows: "waiter … running"})
	x := u.starts("wasmatrix logs -f waiter")
	x.Shows("hello")
	x.Type("\x03") // Ctrl+C
	if code := x.Exited(); code == 0 {
		t.Errorf("exit code %d", code)
	}
}
