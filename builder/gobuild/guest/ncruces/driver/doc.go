// Package driver stands in for github.com/ncruces/go-sqlite3/driver.
package driver
