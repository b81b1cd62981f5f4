package api

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Disk says what takes the disk of a node. The parts other than OtherBytes add up to its size.
type Disk struct {
	Node      string `json:"node"`
	SizeBytes int64  `json:"size_bytes"`
	// Also the files of other programs.
	DataBytes int64 `json:"data_bytes"`
	// It gives way to data.
	HistoryBytes int64 `json:"history_bytes"`
	ModuleBytes  int64 `json:"module_bytes"`
	ReserveBytes int64 `json:"reserve_bytes"`
	FreeBytes    int64 `json:"free_bytes"`
	// The part of DataBytes that is outside of the data directory; null if that is unknown.
	OtherBytes *int64 `json:"other_bytes"`
}

func fromDisk(node string, d *pb.DiskBudget) *Disk {
	if d == nil {
		return nil
	}
	return &Disk{node, d.GetSize(), d.GetData(), d.GetHistory(), d.GetModules(), d.GetReserve(), d.GetFree(), d.Other}
}

// Parts describes for people what isn't free.
func (d Disk) Parts() string {
	size := func(bytes int64) string { return humanize.IBytes(uint64(bytes)) }
	rest := fmt.Sprintf("%s history, %s modules, %s reserve", size(d.HistoryBytes), size(d.ModuleBytes), size(d.ReserveBytes))
	if d.OtherBytes == nil {
		return fmt.Sprintf("%s, %s other files and data", rest, size(d.DataBytes))
	}
	return fmt.Sprintf("%s data, %s, %s other files", size(d.DataBytes-*d.OtherBytes), rest, size(*d.OtherBytes))
}

// fromDisks returns the disks with the fullest one first.
func fromDisks(byNode map[string]*pb.DiskBudget) []Disk {
	all := []Disk{}
	for node, d := range byNode {
		all = append(all, *fromDisk(node, d))
	}
	slices.SortFunc(all, func(a, b Disk) int {
		return cmp.Or(cmp.Compare(a.SizeBytes-a.DataBytes, b.SizeBytes-b.DataBytes), cmp.Compare(a.Node, b.Node))
	})
	return all
}

// DiskText describes the fullest disk for people, or returns "" if none is known.
func (s Status) DiskText() string {
	if len(s.Disks) == 0 {
		return ""
	}
	d := s.Disks[0]
	return fmt.Sprintf("%s free on %s; %s", humanize.IBytes(uint64(d.FreeBytes)), d.Node, d.Parts())
}
