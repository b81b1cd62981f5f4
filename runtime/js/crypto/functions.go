package crypto

import (
	"crypto/rand"
	"crypto/subtle"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are declared in host.ts.
//
// Only those that return random values or new keys are secret. Signatures and RSA-OAEP use random
// numbers too, but each call draws its own, and they stay in the host. So guests that remember such
// a result from their snapshot share no secret, and never use a nonce for two messages.
var Functions = native.Functions{
	"cryptoRandom": secret(random),
	"cryptoUUID":   secret(randomUUID),
	"cryptoEqual":  equal,

	"cryptoDigest":     digest,
	"cryptoHashUpdate": updateHash,
	"cryptoShake":      brief(shake),
	"cryptoPBKDF2":     derivePBKDF2,
	"cryptoHKDF":       deriveHKDF,
	"cryptoScrypt":     deriveScrypt,
	"cryptoBcrypt":     beginBcrypt,
	"cryptoBcryptStep": stepBcrypt,
	"cryptoArgon2":     beginArgon2,
	"cryptoArgon2Step": stepArgon2,

	"cryptoECB":        cryptECB,
	"cryptoCBC":        cryptCBC,
	"cryptoCTR":        cryptCTR,
	"cryptoSealGCM":    apartIfLarge(sealGCM),
	"cryptoOpenGCM":    apartIfLarge(openGCM),
	"cryptoCounterGCM": apartIfLarge(counterGCM),
	"cryptoWrap":       wrapKey,
	"cryptoUnwrap":     unwrapKey,

	"cryptoGenerateRSA":   secret(apart(generators, generateRSA)),
	"cryptoGenerateCurve": secret(brief(generateOnCurve)),
	"cryptoImport":        brief(importKey),
	"cryptoImportPoint":   brief(importPoint),
	"cryptoImportJWK":     brief(importJWK),
	"cryptoExport":        brief(exportKey),
	"cryptoExportJWK":     brief(exportJWK),

	"cryptoCertificate":       brief(readCertificate),
	"cryptoVerifyCertificate": brief(verifyCertificate),
	"cryptoNamesIssuer":       brief(namesIssuer),

	"cryptoSignRSA":       apart(workers, signRSA),
	"cryptoVerifyRSA":     brief(verifyRSA),
	"cryptoEncryptRSA":    apartIfLarge(encryptRSA),
	"cryptoDecryptRSA":    apart(workers, decryptRSA),
	"cryptoSignECDSA":     brief(signECDSA),
	"cryptoVerifyECDSA":   brief(verifyECDSA),
	"cryptoSignEd25519":   apartIfLarge(signEd25519),
	"cryptoVerifyEd25519": apartIfLarge(verifyEd25519),
	"cryptoAgree":         brief(agree),
}

// secret marks a function whose result is secret and random.
func secret(f native.Function) native.Function {
	return func(c *native.Call) (any, error) {
		if err := c.Random(); err != nil {
			return nil, err
		}
		return f(c)
	}
}

func random(c *native.Call) (any, error) {
	for piece := range pieces(c.Run, c.Bytes(0)) {
		rand.Read(piece)
	}
	return nil, nil
}

func randomUUID(*native.Call) (any, error) { return uuid.NewString(), nil }

// equal takes a time that depends only on the lengths.
func equal(c *native.Call) (any, error) {
	a, b := c.Bytes(0), c.Bytes(1)
	if len(a) != len(b) {
		return false, nil
	}
	same := 1
	for piece := range pieces(c.Run, a) {
		same &= subtle.ConstantTimeCompare(piece, b[:len(piece)])
		b = b[len(piece):]
	}
	return same == 1, nil
}

// failed returns the error of an operation that can't be done with its arguments.
func failed(format string, args ...any) error {
	return native.Errorf("OperationError", format, args...)
}

// invalid returns the error for a key that can't be read.
func invalid(format string, args ...any) error { return native.Errorf("DataError", format, args...) }
