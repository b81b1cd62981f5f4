// Package wake wakes the loops that do work in the background.
package wake
