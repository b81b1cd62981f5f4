package fact

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"strings"
)

// Apps store ids, and databases are named after them. So nothing in this file can change.
//
// An id is a key and a hash of the class and that key, in 64 hex digits. It doesn't depend on the
// app, so it is valid in a clone. The object's database is APP.CLASS-KEY.o, where CLASS is a hash.
// That has 64 characters for the longest name of an app.

const (
	// ObjectEnding ends the names of the databases of objects.
	ObjectEnding = ".o"
	// ObjectNameQuery returns an object's name from its database. It fails if there is none.
	ObjectNameQuery = "SELECT name FROM _cf_NAME"
	// ObjectQuery returns its alarm in milliseconds since 1970 or 0, and its name or NULL.
	ObjectQuery = `SELECT application_id << 31 | user_version, (SELECT CAST(unhex(
		substr(sql, instr(sql, '''') + 1, instr(sql, ''' AS') - instr(sql, '''') - 1)) AS TEXT)
		FROM sqlite_schema WHERE name = '_cf_NAME') FROM pragma_application_id, pragma_user_version`

	objectKeyBytes, classHashDigits = 15, 5
)

var lowerBase32 = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567")

// Prefix returns what the names of the databases of a class begin with. The class needs its app.
func (c Class) Prefix() string {
	return c.App + "." + lowerBase32.EncodeToString(c.hash("class", nil))[:classHashDigits] + "-"
}

// ClassPrefix returns the [Class.Prefix] of an object's database.
func ClassPrefix(database string) string { return database[:strings.LastIndexByte(database, '-')+1] }

// NamedID returns the id of the object with a name.
func (c Class) NamedID(name string) string {
	return c.id(c.hash("name", []byte(name))[:objectKeyBytes])
}

// UniqueID returns a random id.
func (c Class) UniqueID() string {
	key := make([]byte, objectKeyBytes)
	rand.Read(key)
	return c.id(key)
}

// Database returns the database of an object, and reports whether the id belongs to the class.
func (c Class) Database(id string) (string, bool) {
	raw, err := hex.DecodeString(id)
	if err != nil || len(raw) != sha256.Size || c.id(raw[:objectKeyBytes]) != id {
		return "", false
	}
	return c.Prefix() + lowerBase32.EncodeToString(raw[:objectKeyBytes]) + ObjectEnding, true
}

// Find returns the databases that a text stands for, as a name and as an id.
func (c Class) Find(text string) (databases []string) {
	for _, id := range []string{c.NamedID(text), strings.ToLower(strings.TrimSpace(text))} {
		if database, ok := c.Database(id); ok {
			databases = append(databases, database)
		}
	}
	return databases
}

// ID is the inverse of [Class.Database].
func (c Class) ID(database string) (string, bool) {
	rest, begins := strings.CutPrefix(database, c.Prefix())
	rest, ends := strings.CutSuffix(rest, ObjectEnding)
	key, err := lowerBase32.DecodeString(rest)
	if !begins || !ends || err != nil || len(key) != objectKeyBytes || len(rest) != lowerBase32.EncodedLen(len(key)) {
		return "", false
	}
	return c.id(key), true
}

func (c Class) id(key []byte) string {
	sum := c.hash("id", key)
	copy(sum, key)
	return hex.EncodeToString(sum)
}

func (c Class) hash(purpose string, data []byte) []byte {
	sum := sha256.Sum256(append([]byte(purpose+"\x00"+c.Stored+"\x00"), data...))
	return sum[:]
}
