package volumes

import "github.com/wasmatrix/wasmatrix/operator/volumes"

// The types of the new package.
//
//nolint:revive // they are documented there
type (
	Cluster   = volumes.Cluster
	Copied    = volumes.Copied
	Databases = volumes.Databases
)

// The constants of the new package.
const (
	SQLiteMagic = volumes.SQLiteMagic
)

// The functions of the new package.
var (
	Get    = volumes.Get
	List   = volumes.List
	Print  = volumes.Print
	Put    = volumes.Put
	Remove = volumes.Remove
)
