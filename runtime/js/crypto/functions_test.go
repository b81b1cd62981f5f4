package crypto

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	gopbkdf2 "crypto/pbkdf2"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/scrypt"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// guest counts what functions ask of the runtime.
type guest struct {
	native.Guest

	yields  int
	charged time.Duration
}

func (g *guest) Yield()            { g.yields++ }
func (g *guest) Block(wait func()) { wait() }
func (g *guest) Drew()             {}

func (g *guest) Charge(computed time.Duration) { g.charged += computed }

func newRun(ctx context.Context) *native.Run {
	return &native.Run{Guest: &guest{}, Ctx: ctx, MemoryLimit: 64 << 20}
}

func try(r *native.Run, name string, args ...any) (any, error) {
	for i, arg := range args {
		if n, ok := arg.(int); ok {
			args[i] = float64(n)
		}
	}
	return (&native.Call{Run: r, Args: args}).Invoke(Functions[name])
}

type failer interface {
	Fatalf(format string, args ...any)
}

func call[Result any](t failer, name string, args ...any) Result {
	result, err := try(newRun(context.Background()), name, args...)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	typed, _ := result.(Result)
	return typed
}

func someBytes(t *rapid.T, label string, least, most int) []byte {
	return rapid.SliceOfN(rapid.Byte(), least, most).Draw(t, label)
}

func TestDerivationsMatchTheLibraries(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom(slices.Sorted(maps.Keys(hashes))).Draw(t, "hash")
		newHash := hashes[name].New
		key := bytes.Repeat(someBytes(t, "key", 0, 20), rapid.IntRange(1, 32).Draw(t, "repeats"))
		salt, info := someBytes(t, "salt", 0, 200), someBytes(t, "info", 0, 200)
		rounds, length := rapid.IntRange(1, 300).Draw(t, "rounds"), rapid.IntRange(1, 200).Draw(t, "length")
		cost, width, lanes := 2<<rapid.IntRange(0, 5).Draw(t, "cost"), 1+rounds%4, 1+length%3
		same := func(function string, args ...any) func([]byte, error) {
			return func(want []byte, err error) {
				if got := call[[]byte](t, function, args...); err != nil || !bytes.Equal(got, want) {
					t.Fatalf("%s returned %x, but the library %x and %v", function, got, want, err)
				}
			}
		}
		same("cryptoPBKDF2", name, key, salt, rounds, length)(gopbkdf2.Key(newHash, string(key), salt, rounds, length))
		same("cryptoHKDF", name, key, salt, info, length)(hkdf.Key(newHash, key, salt, string(info), length))
		same("cryptoScrypt", key, salt, cost, width, lanes, length)(scrypt.Key(key, salt, cost, width, lanes, length))

		mac := hmac.New(newHash, key)
		mac.Write(slices.Concat(salt, info))
		same("cryptoDigest", name, info, key, call[[]byte](t, "cryptoHashUpdate", name, salt, key))(mac.Sum(nil), nil)
	})
}

func TestDamagedStatesOfHashesCauseNoPanic(t *testing.T) {
	data := make([]byte, 200)
	for name, kind := range hashes {
		state := call[[]byte](t, "cryptoHashUpdate", name, data)
		for i := range state {
			state[i] ^= 1
			sum, err := try(newRun(t.Context()), "cryptoDigest", name, data, nil, state)
			if err == nil && len(sum.([]byte)) != kind.Size() {
				t.Errorf("%s returned %x", name, sum)
			}
			state[i] ^= 1
		}
	}
	state := call[[]byte](t, "cryptoShake", "SHAKE128", data)
	for i := range state {
		state[i] ^= 1
		_, _ = try(newRun(t.Context()), "cryptoShake", "SHAKE128", data, state, 8)
		_, _ = try(newRun(t.Context()), "cryptoShake", "SHAKE128", data, append(slices.Clone(state), 0), 8)
		state[i] ^= 1
	}
}

func TestCounterContinuesGCMFromAnyOffset(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key, iv, data := someBytes(t, "key", 16, 16), someBytes(t, "iv", 1, 40), someBytes(t, "data", 0, 100)
		offset := rapid.IntRange(0, len(data)).Draw(t, "offset")
		block, _ := aes.NewCipher(key)
		gcm, _ := cipher.NewGCMWithNonceSize(block, len(iv))
		want := gcm.Seal(nil, iv, data, nil)[offset:len(data)]
		call[any](t, "cryptoCTR", key, call[[]byte](t, "cryptoCounterGCM", key, iv), 32, offset, data[offset:])
		if !bytes.Equal(data[offset:], want) {
			t.Fatalf("got %x, want %x", data[offset:], want)
		}
	})
}

func TestLongWorkYields(t *testing.T) {
	small, large := make([]byte, 16), make([]byte, 4<<20)
	wrapped := call[[]byte](t, "cryptoWrap", small, large[:1<<18])
	for _, args := range [][]any{
		{"cryptoRandom", large},
		{"cryptoEqual", large, large},
		{"cryptoDigest", "SHA-512", large},
		{"cryptoDigest", "SHA-512", small, large},
		{"cryptoPBKDF2", "SHA-256", small, small, 10_000, 32},
		{"cryptoPBKDF2", "SHA-256", small, []byte{}, 1, 4096},
		{"cryptoPBKDF2", "SHA-256", large, small, 1, 32},
		{"cryptoPBKDF2", "SHA-256", small, large, 1, 32},
		{"cryptoHKDF", "SHA-256", large, small, small, 32},
		{"cryptoHKDF", "SHA-256", small, large, small, 32},
		{"cryptoHKDF", "SHA-256", small, small, large, 32},
		{"cryptoScrypt", small, small, 1024, 1, 1, 32},
		{"cryptoECB", small, large, true},
		{"cryptoCBC", small, small, large, true},
		{"cryptoCTR", small, small, 64, 0, large},
		{"cryptoWrap", small, large[:1<<18]},
		{"cryptoUnwrap", make([]byte, 16), wrapped},
	} {
		r := newRun(t.Context())
		if _, err := try(r, args[0].(string), args[1:]...); err != nil || r.Guest.(*guest).yields < 64 {
			t.Errorf("%s yielded %d times, and returned %v", args[0], r.Guest.(*guest).yields, err)
		}
	}
}

func TestScryptCountsItsMemory(t *testing.T) {
	r, small := newRun(t.Context()), make([]byte, 8)
	if _, err := try(r, "cryptoScrypt", small, small, 1024, 8, 1, 32); err != nil || r.Held() != 0 {
		t.Fatalf("scrypt returned %v, and holds %d bytes", err, r.Held())
	}
	if err := r.Hold(r.MemoryLimit - 1<<20); err != nil {
		t.Fatal(err)
	}
	for _, cost := range []int{1024, 1 << 52} {
		if _, err := try(r, "cryptoScrypt", small, small, cost, 8, 1, 32); err == nil || !strings.Contains(err.Error(), "--memory") {
			t.Errorf("with N = %d: %v", cost, err)
		}
	}
}

func TestNewKeysOfRSACountWithoutKeepingTheTurn(t *testing.T) {
	r := newRun(t.Context())
	if _, err := try(r, "cryptoGenerateRSA", minRSA, 65537); err != nil || r.Guest.(*guest).charged == 0 {
		t.Errorf("got %v, and a charge of %v", err, r.Guest.(*guest).charged)
	}
}

func TestStoppedGuestsCannotPileUpWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var began atomic.Int32
		slow := apart(newGate(2), func(*native.Call) (any, error) {
			began.Add(1)
			time.Sleep(time.Minute)
			return "done", nil
		})
		for range 20 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := slow(&native.Call{Run: newRun(ctx)}); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("a stopped guest got %v", err)
			}
			cancel()
		}
		if began.Load() != 2 {
			t.Errorf("%d computations run at once", began.Load())
		}
		if result, err := slow(&native.Call{Run: newRun(t.Context())}); result != "done" {
			t.Errorf("a later guest got %v and %v", result, err)
		}
		time.Sleep(time.Minute)
	})
}

// FuzzImport checks that keys from outside end in an error, or in a key that can be read again.
func FuzzImport(f *testing.F) {
	keys := [][]any{call[[]any](f, "cryptoGenerateRSA", 1024, 65537)}
	for _, curve := range []string{"P-256", "Ed25519", "X25519"} {
		keys = append(keys, call[[]any](f, "cryptoGenerateCurve", curve))
	}
	for _, key := range keys {
		f.Add("spki", key[1].([]byte))
		f.Add("pkcs8", key[2].([]byte))
		f.Add("jwk", []byte(call[native.JSON](f, "cryptoExportJWK", "pkcs8", key[2])))
	}
	f.Add("pkcs1-private", call[[]byte](f, "cryptoExport", "pkcs8", keys[0][2], "pkcs1"))
	f.Add("sec1", call[[]byte](f, "cryptoExport", "pkcs8", keys[1][2], "sec1"))
	f.Fuzz(func(t *testing.T, format string, data []byte) {
		result, err := try(newRun(t.Context()), "cryptoImport", format, data)
		if format == "jwk" {
			result, err = try(newRun(t.Context()), "cryptoImportJWK", string(data))
		}
		if err != nil {
			return
		}
		key := result.([]any)
		format, der := "spki", key[1]
		if key[2] != nil {
			format, der = "pkcs8", key[2]
		}
		again := call[[]any](t, "cryptoImportJWK", string(call[native.JSON](t, "cryptoExportJWK", format, der)))
		if !bytes.Equal(again[1].([]byte), key[1].([]byte)) {
			t.Errorf("the public key %x has become %x", key[1], again[1])
		}
	})
}
