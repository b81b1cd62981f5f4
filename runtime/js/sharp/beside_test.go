package sharp_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// prelude calls the add-on as the package does. endless takes minutes.
const prelude = `import { addOn } from 'wasmatrix:sharp';
	const options = { input: {}, composite: [], topOffsetPre: -1, topOffsetPost: -1, ensureAlpha: -1, colourspace: 'srgb',
		formatOut: 'raw', queueListener() {} };
	const sharp = addOn(() => class { options = options });
	const square = (side) => ({ createWidth: side, createHeight: side, createChannels: 3 });
	const run = (more) => new Promise((resolve) =>
		sharp.pipeline({ ...options, ...more }, (error, _, info) => resolve(error?.message ?? info.width)));
	const endless = { input: square(3000), blurSigma: 1000, minAmpl: 0.001 };
	const dot = { width: 1, height: 1, kernel: 'nearest' };
`

func runProcess(ctx context.Context, t *testing.T, source string, s runtime.Spec) (runtime.Exit, string) {
	t.Helper()
	exit, output := jstest.OpenProviders(t, false).RunProcess(ctx, t, jstest.App{Source: prelude + source, Spec: s})
	return exit, strings.TrimSpace(output)
}

func TestProcessGoesOnDuringAPictureAndPaysForIt(t *testing.T) {
	t.Parallel()
	// The timer alone would need minutes for this CPU time. The exit must stop the picture.
	const source = `run(endless).then(console.log);
		const began = process.cpuUsage();
		let ticks = 0;
		setInterval(() => { if (++ticks > 5 && process.cpuUsage(began).user > 300_000) process.exit(ticks < 500 ? 7 : 1) }, 100)`
	if exit, output := runProcess(t.Context(), t, source, runtime.Spec{}); exit.Code != 7 || output != "" {
		t.Errorf("%+v: %s", exit, output)
	}
}

func TestPictureKeepsToTheHardLimitOfItsGuest(t *testing.T) {
	t.Parallel()
	const source = `const [began, cpu] = [Date.now(), process.cpuUsage()];
		run({ ...endless, timeoutSeconds: 1 }).then((result) =>
			console.log(result, process.cpuUsage(cpu).user / 1000 < 0.3 * (Date.now() - began) + 150))`
	const want = "timeout: the picture is not done after 1s true"
	if exit, output := runProcess(t.Context(), t, source, runtime.Spec{Share: 200, Cap: true}); output != want {
		t.Errorf("%+v: got %s, want %s", exit, output, want)
	}
}

func TestEncoderThatCantYieldCountsAsTheGuestsTime(t *testing.T) {
	t.Parallel()
	const source = `const input = { buffer: new Uint8Array(3e6).map((_, n) => n * n >> 9),
			rawWidth: 1000, rawHeight: 1000, rawChannels: 3 };
		const cpuOf = async (formatOut) => {
			const began = process.cpuUsage();
			await run({ input, formatOut, webpLossless: true, webpEffort: 4 });
			return process.cpuUsage(began).user;
		};
		cpuOf('webp').then((time) => console.log(time > 100_000))`
	if exit, output := runProcess(t.Context(), t, source, runtime.Spec{}); output != "true" {
		t.Errorf("%+v: %s", exit, output)
	}
}

func TestPicturesTakeTurnsWithinTheMemoryLimit(t *testing.T) {
	t.Parallel()
	// One of 3000 by 3000 pixels has 35 MiB.
	const source = `Promise.all([3000, 3000, 3000, 5000, 3000, 100_001].map((side) => run({ input: square(side), ...dot })))
		.then((all) => console.log(all.join('|')))`
	const want = "1|1|1|this needs at least 96 MiB of memory, but the limit is 64 MiB: raise --memory|1|" +
		"a picture can't have 100001 by 100001 pixels: each side must have 1 to 100000"
	if exit, output := runProcess(t.Context(), t, source, runtime.Spec{MemoryLimit: 64 << 20}); output != want {
		t.Errorf("%+v:\ngot  %s\nwant %s", exit, output, want)
	}
}

func TestEndOfAHandlerStopsItsPictures(t *testing.T) {
	t.Parallel()
	var output bytes.Buffer
	app := jstest.App{Source: prelude + `export default { async scheduled() {
		console.log(await run({ input: square(9) }));
		await Promise.all([run(endless), run(endless)]);
	} }`, Spec: runtime.Spec{Stdout: &output}}
	app.Settings.Node, app.Settings.Modules = true, []string{"wasmatrix:sharp"}
	guests := jstest.Start(t, app)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	exit := guests.Run(ctx, func(s *runtime.Spec) {
		s.Stdout = writerFunc(func(line []byte) {
			output.Write(line)
			time.AfterFunc(100*time.Millisecond, cancel)
		})
	})
	if !exit.Interrupted || output.String() != "9\n" {
		t.Errorf("%+v: %s", exit, &output)
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(b []byte) (int, error) {
	f(b)
	return len(b), nil
}
