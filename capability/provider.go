package capability

import (
	"context"
	"io"
	"net"
	"net/netip"
	"time"
	"unicode/utf8"
)

// Caller is the instance that makes a call.
type Caller struct {
	InstanceID string
	Name       string // shared by all its replicas
	App        string // of which it is a component; empty for none
}

// Call is a caller and the grant that allows its call.
type Call struct {
	Caller *Caller
	Grant  *Grant
}

// Directory finds the provider of a capability, on this node or another. It returns an [*Error]:
// Unavailable if the provider is stopped or no node runs it, UnknownGrant if there is no such
// provider.
type Directory interface {
	KV(c Call) (KV, error)
	HTTP(c Call) (HTTP, error)
	Messaging(c Call) (Messaging, error)
	SQL(c Call) (SQL, error)
	TCP(c Call) (TCP, error)
}

// Limits of calls.
const (
	MaxKey     = 512     // bytes of UTF-8
	MaxValue   = 1 << 20 // bytes
	MaxList    = 1000    // keys in one page
	MaxMessage = 1 << 20 // bytes of one message
)

// Entry is the value of a key.
type Entry struct {
	Value    []byte // read-only: engines may share it
	Revision uint64 // increases with each write of the key; never 0
}

// SetOptions configures [KV.Set].
type SetOptions struct {
	// After this time the key expires; 0 for never. Engines may round it up to whole seconds.
	TTL time.Duration
	// Write only if the key is at this revision, otherwise return Conflict. 0 means that the key
	// must not exist. nil writes in any case.
	IfRevision *uint64
}

// KV stores keys and values in buckets. When a write has succeeded, later reads see it, and it is
// as durable as the engine promises. Errors are [*Error]. A write that returns Timeout or
// Unavailable may have been carried out. Engines can rely on valid arguments, because [Session]
// checks them.
type KV interface {
	// Get returns the value of a key, or NotFound.
	Get(ctx context.Context, bucket, key string) (Entry, error)
	// Exists reports whether a key exists, and returns its revision.
	Exists(ctx context.Context, bucket, key string) (revision uint64, ok bool, err error)
	// Set writes a key and returns its new revision.
	Set(ctx context.Context, bucket, key string, value []byte, o SetOptions) (revision uint64, err error)
	// Delete removes a key and reports whether it existed. With ifRevision, it returns Conflict if
	// the key is at another revision.
	Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (existed bool, err error)
	// Increment atomically adds to a number, which is stored as decimal text, and returns the sum.
	// A missing key counts as 0. It returns InvalidRequest if the value is not a number or the sum
	// exceeds 64 bits. The key keeps its expiry time.
	Increment(ctx context.Context, bucket, key string, by int64) (int64, error)
	// List returns up to limit keys with a prefix that sort after the given key, in byte order, and
	// whether there are more.
	List(ctx context.Context, bucket, prefix, after string, limit int) (keys []string, more bool, err error)
}

// HTTPField is a header field.
type HTTPField struct{ Name, Value string }

// HTTPRequest is a request to another host.
type HTTPRequest struct {
	Method string
	URL    string
	Header []HTTPField
	Body   io.Reader // nil for none
	Length int64     // of the body; -1 if unknown
	// Trailers returns the trailers of the body, after Body has returned [io.EOF]. nil for none.
	Trailers func() []HTTPField
	Limits   HTTPLimits
	// Follow makes the provider follow redirects. Otherwise the guest gets them. Guests that rely on
	// this may also rely on the provider's timeout, see httpclient.
	Follow bool
	// Allow is called for the host of the request, of its Host header and of each redirect. It returns
	// an error if the grant doesn't allow the host.
	Allow func(host, port string) (Reach, error)
}

// HTTPLimits limits how long a request may wait. If the provider's limits are lower, they apply. 0
// means the provider's limit.
type HTTPLimits struct {
	Connect      time.Duration // for a connection
	FirstByte    time.Duration // for the response, once the request has been sent
	BetweenBytes time.Duration // for more of the response's body
	Total        time.Duration // for the whole exchange, including the response's body; 0 for no limit
}

// Reach describes which addresses a host may have.
type Reach uint8

// Each value includes the previous ones.
const (
	ReachPublic  Reach = iota // public addresses, but none of a node
	ReachPrivate              // private addresses, because a permission names exactly this host
	ReachNodes                // addresses of nodes, because a permission names this host and port
)

// UsualHTTPLimits are the limits of providers without a timeout, as in Node.js.
var UsualHTTPLimits = HTTPLimits{Connect: 10 * time.Second, FirstByte: 5 * time.Minute, BetweenBytes: 5 * time.Minute}

// HTTPResponse is a response. Reading the body fails if it is incomplete, or longer than the
// provider allows.
type HTTPResponse struct {
	Status int
	Header []HTTPField
	Body   io.ReadCloser
	// Trailers returns the trailers, after Body has returned [io.EOF]. nil for none.
	Trailers func() []HTTPField
}

// HTTP makes requests.
type HTTP interface {
	Do(ctx context.Context, r *HTTPRequest) (*HTTPResponse, error)
}

// TCP opens connections.
type TCP interface {
	// Lookup returns the addresses of a host, or NotFound if it has none.
	Lookup(ctx context.Context, host string) ([]netip.Addr, error)
	// Dial opens a connection for an instance. The connection is closed when ctx ends.
	Dial(ctx context.Context, c *Caller, to Server) (*net.TCPConn, error)
}

// Server is the other end of a TCP connection.
type Server struct {
	Host, Port string // as a permission names them
	At         string // Host, or one of its addresses if the guest has chosen one
	Reach      Reach
}

// Message is a received message.
type Message struct {
	Subject string
	Data    []byte
	Reply   string // subject for the reply; empty if none is expected
}

// Messaging delivers messages to current subscribers, at most once.
type Messaging interface {
	// Publish sends a message to the subscribers of a subject.
	Publish(ctx context.Context, subject string, data []byte) error
	// Reply answers a message. to is its Reply subject.
	Reply(ctx context.Context, to string, data []byte) error
	// Request sends a message and waits for one reply until ctx ends. It returns Unavailable if the
	// subject has no subscribers.
	Request(ctx context.Context, subject string, data []byte) (Message, error)
	// Subscribe calls deliver for each message, one at a time. deliver must not block. Subscribers
	// with the same queue share the messages. The subscription survives broken connections and the
	// end of ctx; it lasts until Close.
	Subscribe(ctx context.Context, subject, queue string, deliver func(Message)) (Subscription, error)
}

// Subscription is an open subscription.
type Subscription interface {
	// Close ends the subscription. No message is delivered after it has returned.
	Close() error
}

// ValidateKey returns an error if a key is empty, too long or not UTF-8.
func ValidateKey(key string) error {
	switch {
	case key == "":
		return Errorf(InvalidRequest, "the key is empty")
	case len(key) > MaxKey:
		return Errorf(InvalidRequest, "the key has %d bytes; the limit is %d", len(key), MaxKey)
	case !utf8.ValidString(key):
		return Errorf(InvalidRequest, "the key is not UTF-8")
	}
	return nil
}

// ValidateBucket checks the name of a bucket.
func ValidateBucket(bucket string) error {
	if !bucketPattern.MatchString(bucket) {
		return Errorf(InvalidRequest, "invalid bucket %q; want 1 to 64 letters, digits, dots, dashes or underscores", clip(bucket))
	}
	return nil
}
