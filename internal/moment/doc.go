// Package moment parses points in time as people write them.
package moment
