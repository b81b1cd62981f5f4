// Package pagecookie names the cookies of the status page, and keeps them from apps.
//
// Browsers ignore ports for cookies. So an app under the host name of a status page would get the
// session of each user who visits it, and could replace that session. The package only edits
// headers: package web creates and checks the sessions.
package pagecookie
