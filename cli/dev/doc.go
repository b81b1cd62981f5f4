// Package dev is the development server of `wasmatrix dev`.
//
// It runs a temporary cluster in this process, and an app or a module in that cluster. When files
// change, it builds and starts the new version. If that fails, the old version keeps running; for
// an app, browsers show the error.
//
// It starts apps and modules with the same packages as `deploy` and `run`, so they behave alike.
package dev
