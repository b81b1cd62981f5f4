package agent

import (
	"encoding/binary"
	"math"
	"time"
)

// Streams of log entries, as stored in a ring.
const (
	streamStdout byte = iota
	streamStderr
	streamAgent // remarks of the agent about the output
	streamRun   // begins a scheduled run; stored with its due time as the line, and read as a remark
)

// ofRequest is added to the stream of an entry whose line follows the id of an HTTP request. One
// byte before the id has its length.
const ofRequest = 0x80

var streamNames = [...]string{streamStdout: "stdout", streamStderr: "stderr", streamAgent: "wasmatrix"}

const (
	// entryOverhead is the size of an entry without its line: length, time and stream.
	entryOverhead = 4 + 8 + 1
	// firstBlock is the size of the first block.
	firstBlock = 512
	// lastBlock is the maximum size of a block. Old output is dropped block by block.
	lastBlock = 64 << 10
)

// logLine is one log entry.
type logLine struct {
	seq     uint64
	time    time.Time
	stream  byte
	line    []byte
	run     int64  // when its scheduled run was due, in Unix seconds, or 0
	request string // the id of the HTTP request that it belongs to, or ""
}

// ring keeps the newest output of one instance, within a limit on its memory.
//
// Lines are packed into blocks without pointers, so a full ring costs the garbage collector
// nothing. A new block replaces the oldest ones when the limit is reached. An empty ring takes no
// memory. A ring is not safe for concurrent use.
type ring struct {
	limit  int
	size   int // total capacity of all blocks
	blocks []block
	next   uint64 // sequence number of the newest entry
	run    int64  // of the newest entry
}

// block holds consecutive entries.
type block struct {
	first uint64 // sequence number of the first entry
	run   int64  // of the first entry
	data  []byte
}

// maxLine returns the maximum length of an entry in a ring with this limit.
func maxLine(limit int) int { return min(16<<10, limit/8) }

// append adds an entry and returns its sequence number. The line must not be longer than maxLine.
func (r *ring) append(at time.Time, stream byte, line []byte) uint64 {
	return r.appendFor("", at, stream, line)
}

// appendFor is like append for the HTTP request with an id.
func (r *ring) appendFor(request string, at time.Time, stream byte, line []byte) uint64 {
	size := len(line)
	if request = request[:min(len(request), math.MaxUint8)]; request != "" {
		size, stream = size+1+len(request), stream|ofRequest
	}
	b := r.room(entryOverhead + size)
	b.data = binary.LittleEndian.AppendUint32(b.data, uint32(size))
	b.data = binary.LittleEndian.AppendUint64(b.data, uint64(at.UnixNano()))
	if b.data = append(b.data, stream); request != "" {
		b.data = append(append(b.data, byte(len(request))), request...)
	}
	b.data = append(b.data, line...)
	r.next++
	return r.next
}

// beginRun adds the first entry of a scheduled run.
func (r *ring) beginRun(at time.Time, due int64) {
	r.run = due
	r.append(at, streamRun, binary.LittleEndian.AppendUint64(nil, uint64(due)))
}

// room returns a block with the needed number of free bytes. It drops the oldest blocks if
// necessary.
func (r *ring) room(need int) *block {
	if n := len(r.blocks); n > 0 {
		if last := &r.blocks[n-1]; cap(last.data)-len(last.data) >= need {
			return last
		}
	}
	want := max(need, min(max(r.size, firstBlock), lastBlock, r.limit/4))
	var spare []byte
	for len(r.blocks) > 0 && r.size+want > r.limit {
		oldest := r.blocks[0].data
		r.size -= cap(oldest)
		r.blocks = r.blocks[1:]
		if cap(oldest) >= want && cap(oldest) <= 2*want { // reuse it
			spare = oldest[:0]
			want = cap(oldest)
		}
	}
	if cap(spare) < want {
		spare = make([]byte, 0, want)
	}
	r.size += cap(spare)
	r.blocks = append(r.blocks, block{first: r.next + 1, run: r.run, data: spare})
	return &r.blocks[len(r.blocks)-1]
}

// first returns the sequence number of the oldest entry, or of the next one if the ring is empty.
func (r *ring) first() uint64 {
	if len(r.blocks) == 0 {
		return r.next + 1
	}
	return r.blocks[0].first
}

// last returns the sequence number of the newest entry, or 0 if there has never been one.
func (r *ring) last() uint64 { return r.next }

// read returns copies of the entries after seq, oldest first. It returns as many as fit into the
// given number of bytes, but at least one if there is any.
func (r *ring) read(after uint64, bytes int) []logLine {
	var lines []logLine
	for i, b := range r.blocks {
		if i+1 < len(r.blocks) && r.blocks[i+1].first <= after+1 {
			continue
		}
		seq, run := b.first, b.run
		for data := b.data; len(data) > 0; seq++ {
			n := int(binary.LittleEndian.Uint32(data))
			if data[12] == streamRun {
				run = int64(binary.LittleEndian.Uint64(data[entryOverhead:]))
			}
			if seq > after {
				if len(lines) > 0 && bytes < n+entryOverhead {
					return lines
				}
				bytes -= n + entryOverhead
				l := logLine{
					seq:    seq,
					time:   time.Unix(0, int64(binary.LittleEndian.Uint64(data[4:]))),
					stream: data[12],
					line:   append([]byte(nil), data[entryOverhead:entryOverhead+n]...),
					run:    run,
				}
				if l.stream&ofRequest != 0 {
					end := 1 + int(l.line[0])
					l.stream, l.request, l.line = l.stream&^ofRequest, string(l.line[1:end]), l.line[end:]
				}
				if l.stream == streamRun {
					l.stream, l.line = streamAgent, runHeading(run)
				}
				lines = append(lines, l)
			}
			data = data[entryOverhead+n:]
		}
	}
	return lines
}

func runHeading(due int64) []byte {
	return time.Unix(due, 0).UTC().AppendFormat([]byte("run of "), time.RFC3339)
}
