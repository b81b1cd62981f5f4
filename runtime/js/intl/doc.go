// Package intl has the object Intl of ECMA-402 for scripts, and methods such as toLocaleString.
//
// The TypeScript only reads options. It describes a formatter as text, and passes that with each
// call. Go checks the options, builds the formatter, and keeps recent ones for all guests. So an
// object that a script creates while it loads works in all requests.
//
// Names, patterns and plural rules come from package cldr. Sorting, letter case and likely subtags
// come from golang.org/x/text, and time zones from Go. If data is missing for a locale or an
// option, the script gets a RangeError. No other locale takes its place.
//
//test:later
package intl
