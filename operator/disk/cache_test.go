package disk

import "testing"

func TestCacheGivesWayToDataAndToTheHistories(t *testing.T) {
	const size, reserve, cached = 10 << 30, 1 << 30, 2 << 30
	b, free := New("", func() int64 { return 0 }), uint64(3*reserve)
	b.space = func(string) (uint64, uint64) { return free, size }
	if got := b.Spare(Cache)(cached); got != cached {
		t.Errorf("the cache may have %d bytes", got)
	}
	free -= reserve // a database grows
	if cache, rows := b.Spare(Cache)(cached), b.Spare(Rows)(0); cache != cached-reserve || rows != size/10 {
		t.Errorf("the cache may have %d bytes, and the history %d", cache, rows)
	}
	if b.Filling() || b.FitsBlobs(cached) != nil || b.FitsBlobs(cached+1) == nil {
		t.Errorf("the cache doesn't count as room: %v", b.Report())
	}
}
