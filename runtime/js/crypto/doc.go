// Package crypto computes for the global crypto of scripts, and for the module node:crypto.
//
// Its functions keep nothing between calls. Keys and the states of hashes are bytes in the guest's
// memory, so a key that a script imports while it loads is part of its snapshot. Public keys are
// SubjectPublicKeyInfo, and private keys are PKCS #8.
//
// Hashes, key derivation and most modes of AES yield while they compute. The rest runs beside the
// guest, with limits on its sizes and on how much of it runs at once: see compute.go.
//
// The rules of the Web Cryptography API, such as the usages of keys, are in the TypeScript files.
//
//test:later
package crypto
