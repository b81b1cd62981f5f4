// Package scope decides what a token may do that is limited to some apps.
//
// An app owns what is named after it: APP, APP.NAME and APP/NAME. [Calls] refuses each request that
// it doesn't know to be about these, and removes other apps from responses. [Apps.CheckRelease]
// keeps the guests of a release within the same names.
//
// The role of the token is checked elsewhere, and so is the token itself.
package scope
