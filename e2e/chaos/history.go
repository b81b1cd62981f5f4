package chaos

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"
)

// Types of events, for Event.What.
const (
	Run       = "run"
	Stop      = "stop"
	Drain     = "drain"
	Resume    = "resume"
	Rebalance = "rebalance"
	Struck    = "struck"
	Undone    = "undone"
	Healed    = "healed"
	Formed    = "formed"
	Looked    = "looked"
	Skipped   = "skipped"
	// Grouped says how many instances a group must have from now on. A group consists of the instances
	// with a name, and Update gives them another VERSION in their environment.
	Grouped = "grouped"
	Update  = "update"
	// Ran lists the runs of a schedule.
	Ran = "ran"
	// Ordered lists the orders that the bank got in a round.
	Ordered = "ordered"
	// Restore restores the bank into the database in Instance.
	Restore = "restore"
)

// Phases of an operation.
const (
	Asked = "start"
	// OK means that the operation succeeded.
	OK = "ok"
	// Failed means that the operation was rejected. If it was retried internally, an earlier
	// attempt may have had an effect.
	Failed = "fail"
	// Unknown means that there was no answer.
	Unknown = "unknown"
)

// Event is an entry of a history.
type Event struct {
	Time  time.Time `json:"time"`
	Round int       `json:"round"`
	What  string    `json:"what"`

	// For operations.
	Phase    string `json:"phase,omitempty"`
	Op       int64  `json:"op,omitempty"`
	Via      string `json:"via,omitempty"`  // the node asked
	Node     string `json:"node,omitempty"` // the node that runs the instance, or that is drained
	Instance string `json:"instance,omitempty"`
	Policy   string `json:"policy,omitempty"`
	Error    string `json:"error,omitempty"`

	// For groups, whose name is in Instance.
	Size int            `json:"size,omitempty"`
	Runs []ScheduledRun `json:"runs,omitempty"`

	// For the bank.
	Orders []Order   `json:"orders,omitempty"`
	Moment time.Time `json:"moment,omitzero"`

	// For faults. Nodes are the affected ones. Took is how long the injection had lasted by Time.
	Took  time.Duration `json:"took,omitempty"`
	Fault *Fault        `json:"fault,omitempty"`
	Nodes []string      `json:"nodes,omitempty"`

	// For observations of the healed cluster, by node.
	Seen map[string]Seen `json:"seen,omitempty"`
}

// Seen is an observation of a node.
type Seen struct {
	// Instances that ps lists through this node.
	Lists []Row `json:"lists"`
	// Instances that its agent runs.
	Runs []Row `json:"runs"`
	// Nonces that guests recently printed, by instance.
	Pulses map[string][]string `json:"pulses"`
	// Number of guests with memory in its process, or -1 if unknown.
	Guests int    `json:"guests"`
	Gauges Gauges `json:"gauges"`
}

// Row is an instance in a list.
type Row struct {
	Instance   string `json:"instance"`
	Node       string `json:"node"`
	Status     string `json:"status"`
	Generation uint64 `json:"generation"`
	Group      string `json:"group,omitempty"`
	Version    string `json:"version,omitempty"`
}

// Gauges are resources that must not leak. Unknown ones are -1.
type Gauges struct {
	Goroutines int   `json:"goroutines"`
	OpenFiles  int   `json:"open_files"`
	DataBytes  int64 `json:"data_bytes"`
}

// History records events, and writes each one as a line of JSON.
type History struct {
	path string

	// mu guards what follows.
	mu     sync.Mutex
	file   *os.File
	round  int
	op     int64
	events []Event
	err    error // of the first failed write
}

// NewHistory returns an empty history that is written to path.
func NewHistory(path string) (*History, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, fmt.Errorf("create the history: %w", err)
	}
	return &History{path: path, file: file}, nil
}

// Path returns the path of the file.
func (h *History) Path() string { return h.path }

// Begin assigns all following events to a round.
func (h *History) Begin(round int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.round = round
}

// Add adds an event with the current time.
func (h *History) Add(e Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.addLocked(e)
}

// Invoke adds the start of an operation, and returns a function that adds its end.
func (h *History) Invoke(e Event) func(phase, node string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.op++
	e.Op, e.Phase = h.op, Asked
	h.addLocked(e)
	return func(phase, node string, err error) {
		e.Phase = phase
		if node != "" {
			e.Node = node
		}
		if err != nil {
			e.Error = err.Error()
		}
		h.Add(e)
	}
}

func (h *History) addLocked(e Event) {
	e.Time, e.Round = time.Now(), h.round
	h.events = append(h.events, e)
	line, err := json.Marshal(e)
	if err == nil {
		_, err = h.file.Write(append(line, '\n'))
	}
	if h.err == nil && err != nil {
		h.err = fmt.Errorf("write the history: %w", err)
	}
}

// Events returns all events.
func (h *History) Events() []Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.events)
}

// Close closes the file, and returns the first error from writing it.
func (h *History) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return errors.Join(h.err, h.file.Close())
}

// ReadHistory reads the file of a History.
func ReadHistory(r io.Reader) ([]Event, error) {
	var events []Event
	decoder := json.NewDecoder(bufio.NewReader(r))
	for {
		var e Event
		err := decoder.Decode(&e)
		if errors.Is(err, io.EOF) {
			return events, nil
		}
		if err != nil {
			return events, fmt.Errorf("line %d of the history: %w", len(events)+1, err)
		}
		events = append(events, e)
	}
}
