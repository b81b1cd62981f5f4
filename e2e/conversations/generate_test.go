//go:build all

package conversations

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// maxPause replaces the minute for which a client may pause.
	maxPause = 4 * time.Second
	// shortBody is the size up to which a node reads a body before a process gets the request.
	shortBody = 64 << 10
)

// leaving is the moment at which a client leaves.
type leaving string

const (
	stays        leaving = ""
	inRequest    leaving = "in the request"
	afterRequest leaving = "after the request"
	halfCloses   leaving = "closes its side after the request"
	inResponse   leaving = "in the response"
)

type field struct{ name, value string }

// conversation is what a client and a server do.
type conversation struct {
	seed         uint64
	server, kind string

	method, target   string
	header, trailers []field
	pieces           []int // the sizes in which the body is sent
	chunked          bool
	pause            time.Duration // before each piece
	expects          bool          // the client waits for status 100
	duplex           bool          // after the first piece, it waits for the response to begin
	upgrades         bool          // the pieces follow the switch, and the server echoes them
	readsSlowly      bool
	leaves           leaving
	window           uint32 // with HTTP/2
	resets           bool   // with HTTP/2, it leaves only the stream

	script []string // testdata/node/server.js explains the steps

	random *rand.Rand
}

// allKinds is the sum of the shares of all kinds.
const allKinds = 120

// kinds has the plots of conversations.
var kinds = []struct {
	name  string
	share int
	plot  func(*conversation)
}{
	{"slow reader", 1, (*conversation).slowReader},
	{"quiet stream", 1, (*conversation).quietStream},
	{"server pauses in the body", 1, (*conversation).serverPauses},
	{"client leaves after the request", 12, (*conversation).leaveAfterRequest},
	{"client leaves in the request", 6, (*conversation).leaveInRequest},
	{"client leaves in the response", 6, (*conversation).leaveInResponse},
	{"client closes its side", 6, (*conversation).halfClose},
	{"server leaves", 6, (*conversation).serverLeaves},
	{"server refuses the body", 8, (*conversation).refusal},
	{"server answers first", 6, (*conversation).answerFirst},
	{"both sides stream", 6, (*conversation).bothStream},
	{"upgrade", 5, (*conversation).upgrade},
	{"upload", 26, (*conversation).upload},
	{"download", 30, (*conversation).download},
}

var servers = []string{"go", "node", "wasi"}

func generate(seed uint64) *conversation {
	c := &conversation{seed: seed, server: servers[seed%3], random: rand.New(rand.NewPCG(seed, 0))}
	c.method = pick(c, http.MethodGet, http.MethodGet, http.MethodDelete, http.MethodOptions, http.MethodPost)
	c.window, c.resets = pick[uint32](c, 65_535, 1<<20, 16<<20), c.oneIn(2)
	c.drawTarget()
	c.drawHeader()
	var plots []int
	for round := 0; len(plots) < allKinds; round++ { // so that the kinds overlap
		for n, kind := range kinds {
			if round < kind.share {
				plots = append(plots, n)
			}
		}
	}
	kind := kinds[plots[seed/3%allKinds]]
	c.kind = kind.name
	kind.plot(c)
	return c
}

func pick[T any](c *conversation, choices ...T) T { return choices[c.random.IntN(len(choices))] }

func (c *conversation) oneIn(n int) bool { return c.random.IntN(n) == 0 }

func (c *conversation) step(format string, args ...any) {
	c.script = append(c.script, fmt.Sprintf(format, args...))
}

func (c *conversation) drawTarget() {
	for range 1 + c.random.IntN(4) {
		c.target += "/"
		for range c.random.IntN(4) {
			c.target += pick(c, "a", "Name", ".", "..", "%2F", "%2f", "%41", "%20", "%25", "%2e%2E", "%C3%A4", "%FF", "|", "^", `"`,
				"{x}", "[0]", ";v=1", ":", "@", "+", "*", "~", "'", "<", `\`)
		}
	}
	if c.oneIn(2) {
		c.target += "?"
		for range c.random.IntN(5) {
			c.target += pick(c, "a=1", "&", ";", "?", "%2F", "%", "%zz", "+", "[]", `"`, "<>", "|", `\`, "/../", strings.Repeat("q", 2000))
		}
	}
}

func (c *conversation) drawHeader() {
	for range c.random.IntN(5) {
		f := pick(c, []field{
			{"Accept", "*/*"}, {"Accept-Encoding", "gzip, br"}, {"User-Agent", "test/1.0"}, {"Authorization", "Bearer a"},
			{"Cookie", "a=1; b=" + strings.Repeat("c", pick(c, 1, 4000, 30_000))}, {"X-Empty", ""}, {"x_under_score", "1"},
			{"X-Spaces", "a  b\tc"}, {"X-Latin", "gr\xfc\xdf"}, {"Range", "bytes=0-"}, {"If-None-Match", `W/"a"`}, {"TE", "trailers"},
			{"Idempotency-Key", "k"}, {"Pragma", "no-cache"}, {"Content-Type", "text/plain"},
		}...)
		if !slices.ContainsFunc(c.header, func(other field) bool { return other.name == f.name }) {
			c.header = append(c.header, f)
		}
	}
	for n := range pick(c, 0, 0, 2, 60) {
		c.header = append(c.header, field{"X-Many", strconv.Itoa(n)})
	}
}

// size returns a size that is often close to that of a buffer.
func (c *conversation) size() int {
	return pick(c, 2, 100, 100, 2<<10, 4<<10, 16<<10, 32<<10, 64<<10, 100_000, 300_000) + c.random.IntN(3) - 1
}

func (c *conversation) drawBody() {
	c.method = pick(c, http.MethodPost, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, "PROPFIND")
	for range pick(c, 1, 1, 2, 3) {
		c.pieces = append(c.pieces, c.size())
	}
	c.chunked, c.pause = c.oneIn(2), pick(c, 0, 0, time.Millisecond, 20*time.Millisecond)
	if c.chunked && c.oneIn(2) {
		c.trailers = []field{{"X-Sum", "1"}, {"X-Note", "a b"}}[:1+c.random.IntN(2)]
	}
}

func (c *conversation) bodySize() (sum int) {
	for _, size := range c.pieces {
		sum += size
	}
	return sum
}

// inform lets the server send responses before the real one.
func (c *conversation) inform() {
	for range pick(c, 0, 0, 0, 1, 2) {
		c.step("inform:%d", pick(c, http.StatusEarlyHints, http.StatusEarlyHints, http.StatusProcessing))
	}
}

// respond lets the server send a whole response.
func (c *conversation) respond(statuses ...int) {
	for range pick(c, 0, 0, 1, 2) {
		c.step("set:%s", pick(c, "Content-Type:text/html", "Set-Cookie:a=1", "Set-Cookie:b=2", "Location:/a%2Fb", "X-Empty:",
			"Content-Encoding:gzip", "Cache-Control:no-store", "X-Long:"+strings.Repeat("l", 5000)))
	}
	status := pick(c, statuses...)
	if status == http.StatusNoContent || status == http.StatusNotModified {
		c.step("head:%d", status)
		return
	}
	var sizes []int
	length := 0
	for range pick(c, 0, 1, 1, 1, 2, 3) {
		sizes = append(sizes, c.size())
		length += sizes[len(sizes)-1]
	}
	trails := c.method != http.MethodHead && c.oneIn(4)
	switch {
	case trails && c.oneIn(2):
		c.step("set:Trailer:X-Sum")
	case !trails && c.oneIn(2):
		c.step("set:Content-Length:%d", length)
	}
	c.step("head:%d", status)
	for _, size := range sizes {
		if c.oneIn(4) && c.leaves != halfCloses {
			c.step("pause:%d", pick(c, 1, 20))
		}
		c.step("write:%d", size)
	}
	if trails {
		c.step("trailer")
	}
}

var anyStatus = []int{200, 200, 200, 201, 204, 206, 301, 304, 404, 418, 500, 503, 599, 999}

func (c *conversation) download() {
	if c.oneIn(5) {
		c.method = http.MethodHead
	}
	c.inform()
	c.respond(anyStatus...)
}

func (c *conversation) upload() {
	c.drawBody()
	c.expects = c.oneIn(4)
	c.inform()
	c.step("read")
	c.inform()
	c.respond(anyStatus...)
}

func (c *conversation) refusal() {
	c.drawBody()
	c.expects = c.oneIn(2)
	c.step("set:Content-Length:10")
	c.step("head:%d", pick(c, http.StatusUnauthorized, http.StatusRequestEntityTooLarge, http.StatusTemporaryRedirect))
	c.step("write:10")
}

func (c *conversation) answerFirst() {
	c.drawBody()
	size := pick(c, 0, 10)
	c.step("set:Content-Length:%d", size)
	c.step("head:202")
	c.step("write:%d", size)
	c.step("end")
	c.step("read")
}

func (c *conversation) bothStream() {
	c.drawBody()
	c.pieces = append(c.pieces, shortBody)
	if c.chunked {
		c.pieces[len(c.pieces)-1] = c.size()
	}
	c.duplex = true
	c.step("head:200")
	c.step("write:%d", c.size())
	c.step("read")
	c.step("write:%d", c.size())
}

func (c *conversation) upgrade() {
	c.method, c.upgrades, c.pieces = http.MethodGet, true, []int{c.size(), c.size()}
	c.step("echo:%d", c.bodySize())
}

func (c *conversation) slowReader() {
	c.readsSlowly = true
	c.step("head:200")
	c.step("write:%d", 12<<20) // more than the buffers of two connections
}

func (c *conversation) quietStream() {
	c.step("set:Content-Type:text/event-stream")
	c.step("head:200")
	c.step("write:10")
	c.step("pause:%d", (maxPause + time.Second).Milliseconds())
	c.step("write:10")
}

func (c *conversation) serverPauses() {
	c.method, c.pieces, c.pause = http.MethodPost, []int{150_000, 10}, 20*time.Millisecond
	c.step("pause:%d", (maxPause + time.Second).Milliseconds())
	c.step("read")
	c.respond(http.StatusOK)
}

func (c *conversation) serverLeaves() {
	if c.oneIn(2) {
		c.drawBody()
		c.step("read")
	}
	if size := c.size(); !c.oneIn(3) {
		if c.oneIn(2) {
			c.step("set:Content-Length:%d", size+1)
		}
		c.step("head:200")
		c.step("write:%d", size)
		c.step("pause:%d", pick(c, 0, 20))
	}
	c.step("abort")
}

func (c *conversation) leaveAfterRequest() {
	c.leaves = afterRequest
	if !c.oneIn(4) {
		c.drawBody()
		if c.server != "node" { // Node.js discards what it has not read when its client leaves
			c.step("pause:%d", pick(c, 0, 0, 50, 1500))
		}
		c.step("read")
	}
	if c.oneIn(2) {
		c.step("await")
	} else {
		c.respond(http.StatusOK)
	}
}

func (c *conversation) leaveInRequest() {
	c.leaves = inRequest
	c.drawBody()
	c.pieces = append(c.pieces, c.size()) // which is never sent
	c.step("read")
}

func (c *conversation) leaveInResponse() {
	c.leaves = inResponse
	c.step("head:200")
	c.step("write:%d", c.size())
	c.step("await")
}

func (c *conversation) halfClose() {
	c.leaves = halfCloses
	if c.server == "node" { // it closes its own side at once
		c.step("set:Content-Length:10")
		c.step("head:200")
		c.step("write:10")
		return
	}
	if c.oneIn(2) {
		c.drawBody()
		c.step("read")
	}
	c.respond(anyStatus...)
}

func (c *conversation) String() string {
	return fmt.Sprintf("seed %d, %s, %s: %s %.80s, body %v, chunked %t, trailers %d, expects %t, script %.200s",
		c.seed, c.server, c.kind, c.method, c.target, c.pieces, c.chunked, len(c.trailers), c.expects, strings.Join(c.script, " "))
}

// content returns bytes in which the loss or the exchange of a part shows.
func content(size int) []byte {
	b := make([]byte, size)
	for n := range b {
		b[n] = byte(n % 251)
	}
	return b
}
