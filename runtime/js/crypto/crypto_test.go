package crypto_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

func TestSubtle(t *testing.T) { jstest.Suite(t, "testdata/subtle.js") }

func TestNodeModule(t *testing.T) {
	jstest.Suite(t, "testdata/node.js", jstest.App{Settings: script.Settings{Modules: []string{"node:crypto"}}})
}

func TestArgon2(t *testing.T) {
	jstest.Suite(t, "testdata/argon2.js", jstest.App{Settings: script.Settings{Node: true, NewKinds: true}})
}

// randomValues are the ways to get a secret random value, as expressions that give its text.
var randomValues = []string{
	`crypto.randomUUID()`,
	`crypto.getRandomValues(new Uint8Array(16)).toHex()`,
	`node.randomBytes(16).toString('hex')`,
	`node.randomInt(2 ** 47)`,
	`node.randomUUID()`,
	`node.generateKeySync('aes', {length: 128}).export().toString('hex')`,
	`node.generateKeyPairSync('x25519').privateKey.export({format: 'jwk'}).d`,
	`secretOf({name: 'AES-GCM', length: 128}, 'decrypt')`,
	`secretOf({name: 'HMAC', hash: 'SHA-256'}, 'sign')`,
	`secretOf({name: 'Ed25519'}, 'sign')`,
	`secretOf({name: 'ECDH', namedCurve: 'P-256'}, 'deriveBits')`,
	`secretOf({name: 'RSA-PSS', hash: 'SHA-256', modulusLength: 1024, publicExponent: Uint8Array.of(1, 0, 1)}, 'sign')`,
}

func TestRandomValuesNeverComeFromTheSnapshot(t *testing.T) {
	guests := jstest.Start(t, jstest.App{Source: `
		import node from 'node:crypto';
		async function secretOf(algorithm, usage) {
			const key = await crypto.subtle.generateKey(algorithm, true, [usage]);
			return JSON.stringify(await crypto.subtle.exportKey('jwk', key.privateKey ?? key));
		}
		const draws = [async () => ` + strings.Join(randomValues, ", async () => ") + `];
		const early = Promise.allSettled(draws.map((draw) => draw()));
		export default {
			async scheduled() {
				for (const {reason} of await early) {
					if (!/random values while it loads/.test(reason)) throw new Error('at the top level: ' + reason);
				}
				throw 'values ' + (await Promise.all(draws.map((draw) => draw()))).join(' ');
			},
		};`})
	seen := map[string]bool{}
	for range 3 {
		var output bytes.Buffer
		guests.Run(t.Context(), func(s *runtime.Spec) { s.Stderr = &output })
		_, values, _ := strings.Cut(output.String(), "Uncaught values ")
		values, _, _ = strings.Cut(values, "\n")
		if len(strings.Fields(values)) != len(randomValues) {
			t.Fatalf("the guest printed %s", &output)
		}
		for value := range strings.FieldsSeq(values) {
			if seen[value] {
				t.Errorf("two guests got %s", value)
			}
			seen[value] = true
		}
	}
}

// onWrite calls a function when a guest prints.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// Each piece of work takes much longer than the limit. A busy machine delays some attempts, so the
// best one counts.
func TestHeavyWorkEndsWithItsRun(t *testing.T) {
	const limit = 50 * time.Millisecond
	for name, work := range map[string]string{
		"PBKDF2": `begin(); node.pbkdf2Sync('password', 'salt', 2e9, 32, 'sha256')`,
		"scrypt": `begin(); node.scryptSync('password', 'salt', 32, {p: 1000})`,
		"hash":   `const data = new Uint8Array(100e6); begin(); for (;;) await crypto.subtle.digest('MD5', data)`,
		"RSA":    `begin(); for (;;) node.generateKeyPairSync('rsa', {modulusLength: 3072})`,
	} {
		t.Run(name, func(t *testing.T) {
			guests := jstest.Start(t, jstest.App{Spec: runtime.Spec{MemoryLimit: 256 << 20}, Source: `
				import node from 'node:crypto';
				const begin = () => console.log('the work begins');
				export default { async scheduled() { ` + work + ` } };`})
			best := time.Hour
			for attempt := 0; attempt < 50 && best > limit; attempt++ {
				best = min(best, timeToStop(t, guests))
			}
			t.Logf("the guest ended after %v", best)
			if best > limit {
				t.Errorf("the limit is %v", limit)
			}
		})
	}
}

// timeToStop cancels a run shortly after it has printed, and returns how long it went on.
func timeToStop(t *testing.T, guests *jstest.Guests) time.Duration {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	canceled := make(chan time.Time, 1)
	stop := func() {
		canceled <- time.Now()
		cancel()
	}
	exit := guests.Run(ctx, func(s *runtime.Spec) { s.Stdout = onWrite(func() { time.AfterFunc(5*time.Millisecond, stop) }) })
	if ctx.Err() == nil {
		t.Fatalf("the guest ended by itself: %+v", exit)
	}
	return time.Since(<-canceled)
}
