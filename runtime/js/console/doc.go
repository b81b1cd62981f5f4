// Package console has the console of scripts, and the functions inspect and format, which node:util
// offers too. They show values as Node.js does. It is all TypeScript.
//
//test:later
package console
