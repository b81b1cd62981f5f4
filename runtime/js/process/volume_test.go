package process_test

import (
	"context"
	"errors"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// All requests of a process waited while the node fetched a file for one of them.
func TestUncachedFileStopsOnlyItsReader(t *testing.T) {
	t.Parallel()
	disk := jstest.ColdVolume(t, "promise", "callback", "stream", "parts", "removed", "broken", "blocking1", "blocking2")
	_, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{
		Spec: runtime.Spec{Process: &runtime.Process{Guest: live.New(), Disk: disk}},
		Source: `import fs from 'node:fs'; import { text } from 'node:stream/consumers'; import { promisify } from 'node:util';
			const whole = (name) => fs.promises.readFile('/data/' + name, 'utf8');
			const part = (fd, at) => promisify(fs.read)(fd, Buffer.alloc(2), 0, 2, at).then((r) => r.buffer);
			const [parts, closed] = [fs.openSync('/data/parts'), fs.openSync('/data/blocking2')];
			const reads = [
				whole('promise'), promisify(fs.readFile)('/data/callback'), text(fs.createReadStream('/data/stream')),
				part(parts, 0), part(parts, 2), whole('removed'), whole('broken').catch((e) => e.code),
				whole('blocking1'), part(closed, null), part(closed, null),
			];
			fs.unlinkSync('/data/removed');
			fs.writeFileSync('/data/blocking1', 'newer');
			fs.closeSync(closed);
			setTimeout(() => fs.mkdirSync('/data/arrive'));
			Promise.all(reads).then((all) => console.log(all.join(' ')));`,
	})
	if want := "promise callback stream pa rt removed EIO blocking1 bl oc\n"; output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}

func TestSynchronousWriteFailsIfTheVolumeCannotStoreIt(t *testing.T) {
	t.Parallel()
	disk := jstest.ColdVolume(t)
	disk.Volume = failingSyncs{disk.Volume}
	_, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{
		Spec: runtime.Spec{Process: &runtime.Process{Guest: live.New(), Disk: disk}},
		Source: `import fs from 'node:fs';
			for (const flag of ['a', 'as']) {
				try { console.log(fs.writeSync(fs.openSync('/data/log', flag), 'text')) } catch (e) { console.log(e.code) }
			}`,
	})
	if want := "4\nEIO\n"; output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}

type failingSyncs struct{ files.Volume }

func (failingSyncs) Sync(context.Context) error { return errors.New("no quorum") }
