package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	// pulseEvery is how often a guest prints.
	pulseEvery = 500 * time.Millisecond
	// guestMemory is the memory limit of each guest. An unusual size makes their mappings
	// recognizable.
	guestMemory = 3 << 20
	// keeps is the maximum number of instances per client.
	keeps = 8
	// thinks is the maximum pause between two commands.
	thinks = 600 * time.Millisecond
	// patience is how long a command may exceed its --timeout before it is killed.
	patience = 15 * time.Second
)

// load simulates clients. Each one starts and stops its own instances, so requests for an instance
// are ordered.
type load struct {
	field   *field
	seed    uint64
	module  string
	timeout time.Duration // of a command
	clients []*client
	// Whether an operator also rebalances the instances.
	rebalances bool
}

// client is a simulated user.
type client struct {
	*load

	number int
	mine   []string // instances that it may have started and not stopped
}

func newLoad(f *field, seed uint64, module string, clients int, timeout time.Duration) *load {
	l := &load{field: f, seed: seed, module: module, timeout: timeout}
	for i := range clients {
		l.clients = append(l.clients, &client{load: l, number: i + 1})
	}
	return l
}

// during runs the clients until ctx is canceled, and waits for pending commands.
func (l *load) during(ctx context.Context, round int) {
	var work sync.WaitGroup
	for _, c := range l.clients {
		random := rand.New(rand.NewPCG(l.seed, uint64(round)<<32|uint64(c.number)))
		work.Go(func() { c.run(ctx, random) })
	}
	random := rand.New(rand.NewPCG(l.seed, uint64(round)<<32))
	if random.IntN(2) == 0 {
		work.Go(func() { l.maintain(ctx, random) })
	}
	if l.rebalances {
		work.Go(func() { l.rebalance(ctx, rand.New(rand.NewPCG(l.seed, uint64(round)<<32|0xba0000))) })
	}
	work.Wait()
}

// rebalance rebalances the instances every few seconds.
func (l *load) rebalance(ctx context.Context, random *rand.Rand) {
	for waitUntil(ctx, time.Now().Add(5*thinks)) == nil {
		via := l.field.nodes[random.IntN(len(l.field.nodes))]
		ended := l.field.history.Invoke(Event{What: Rebalance, Via: via.Name})
		phase, err := l.ask(via, nil, "node", Rebalance)
		ended(phase, "", err)
	}
}

// run starts and stops instances through random nodes.
func (c *client) run(ctx context.Context, random *rand.Rand) {
	for think(ctx, random) {
		via := c.field.nodes[random.IntN(len(c.field.nodes))]
		policy := "always"
		if random.IntN(5) == 0 {
			policy = "never"
		}
		if len(c.mine) < 2 || len(c.mine) < keeps && random.IntN(5) < 3 {
			c.start(via, policy)
		} else {
			c.stop(via, random.IntN(len(c.mine)))
		}
	}
}

func (c *client) start(via *rig.Node, policy string) {
	id := uuid.Must(uuid.NewV7()).String()
	ended := c.field.history.Invoke(Event{What: Run, Via: via.Name, Instance: id, Policy: policy})
	var started []rig.Instance
	phase, err := c.ask(via, &started, "run", "--name", fmt.Sprintf("client%d", c.number), "--instance-id", id,
		"--restart", policy,
		"--memory", fmt.Sprintf("%dMiB", guestMemory>>20), c.module, "--", fmt.Sprint(pulseEvery.Milliseconds()))
	node := ""
	if phase == OK && len(started) == 1 {
		node = started[0].NodeName
	}
	ended(phase, node, err)
	if phase != Failed {
		c.mine = append(c.mine, id)
	}
}

// stop stops an instance. The client keeps it in its list until a stop is answered.
func (c *client) stop(via *rig.Node, which int) {
	id := c.mine[which]
	ended := c.field.history.Invoke(Event{What: Stop, Via: via.Name, Instance: id})
	var stopped []rig.Instance
	phase, err := c.ask(via, &stopped, "stop", id)
	ended(phase, "", err)
	if phase != Unknown {
		c.mine = slices.Delete(c.mine, which, which+1)
	}
}

// maintain drains and resumes one node after another.
func (l *load) maintain(ctx context.Context, random *rand.Rand) {
	for think(ctx, random) {
		via, node := l.field.nodes[random.IntN(len(l.field.nodes))], l.field.nodes[random.IntN(len(l.field.nodes))]
		l.node(Drain, via, node)
		for !l.node(Resume, via, node) {
			if !think(ctx, random) {
				break // the storm resumes all nodes at the end
			}
			via = l.field.nodes[random.IntN(len(l.field.nodes))]
		}
	}
}

// node drains or resumes a node, and reports whether that succeeded.
func (l *load) node(verb string, via, node *rig.Node) bool {
	ended := l.field.history.Invoke(Event{What: verb, Via: via.Name, Node: node.Name})
	phase, err := l.ask(via, nil, "node", verb, node.Name)
	ended(phase, "", err)
	return phase == OK
}

// ask runs a command and returns its phase: OK, Failed or Unknown.
func (l *load) ask(via *rig.Node, into any, words ...string) (string, error) {
	// Not the load's context: a command must finish once it has begun.
	ctx, cancel := context.WithTimeout(context.Background(), l.timeout+patience)
	defer cancel()
	verbs := 1
	if words[0] == "node" || words[0] == "operator" {
		verbs = 2
	}
	cmd := via.Command(ctx, slices.Insert(words, verbs, "--timeout", l.timeout.String())...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case err == nil && into == nil:
		return OK, nil
	case err == nil:
		if err := json.Unmarshal(stdout.Bytes(), into); err != nil {
			return Unknown, fmt.Errorf("%s: %w in %s", words[0], err, stdout.String())
		}
		return OK, nil
	case ctx.Err() != nil:
		return Unknown, fmt.Errorf("%s was still running %s after its timeout", words[0], patience)
	case !errors.As(err, &exit):
		return Failed, fmt.Errorf("%s: %w", words[0], err)
	}
	result := rig.Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: exit.ExitCode()}
	if e := result.Reported(); e != nil && slices.Contains(rejections, e.Code) {
		return Failed, e
	}
	return Unknown, errors.New(strings.TrimSpace(result.Stderr + result.Stdout))
}

// rejections are the error codes that mean that the attempt had no effect.
var rejections = []string{"INVALID_REQUEST", "INSTANCE_NOT_FOUND", "NODE_NOT_FOUND", "MODULE_NOT_FOUND", "RESOURCE_EXHAUSTED"}

// think pauses between two commands. It returns false when the load has ended.
func think(ctx context.Context, random *rand.Rand) bool {
	return waitUntil(ctx, time.Now().Add(time.Duration(random.Int64N(int64(thinks))))) == nil
}
