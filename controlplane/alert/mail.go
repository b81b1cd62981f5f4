package alert

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"net/netip"
	"net/smtp"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// mailWithin limits one attempt. Some servers delay their greeting.
const mailWithin = 20 * time.Second

// errRecipient marks an error that concerns only one recipient.
var errRecipient = errors.New("the server refuses the recipient")

// isReply reports whether an error is the answer of a mail server, which then takes more commands.
func isReply(err error) bool { return errors.As(err, new(*textproto.Error)) }

// isPermanent reports whether a mail server has answered that a retry won't help.
func isPermanent(err error) bool {
	reply, ok := errors.AsType[*textproto.Error](err)
	return ok && reply.Code >= 500
}

// recipientsOf returns the addresses of a receiver of mail. Other receivers have one, "".
func recipientsOf(a *pb.Alert) (all []string) {
	if u, err := url.Parse(a.GetUrl()); err == nil && a.GetFormat() == mailed {
		_, to, _ := addressesOf(u) // sendMail returns the error
		for _, one := range to {
			if !slices.Contains(all, one.Address) {
				all = append(all, one.Address)
			}
		}
	}
	if all == nil {
		return []string{""}
	}
	return all
}

// addressesOf returns the possible senders and the recipients in the URL of a mail server.
func addressesOf(u *url.URL) (from, to []*mail.Address, err error) {
	query, err := url.ParseQuery(strings.ReplaceAll(u.RawQuery, "+", "%2B")) // as in ops+alerts@example.com
	if err == nil {
		to, err = mail.ParseAddressList(strings.Join(query["to"], ","))
	}
	if err != nil || len(to) == 0 {
		return nil, nil, errors.New("the URL needs recipients, as in ?to=a@example.com,b@example.com")
	}
	given, err := mail.ParseAddress(cmp.Or(query.Get("from"), u.User.Username()))
	if err == nil {
		return []*mail.Address{given}, to, nil
	}
	if query.Has("from") {
		return nil, nil, fmt.Errorf("from=%.80s: %w", query.Get("from"), err)
	}
	return to, to, nil
}

// sendMail sends a message to some of the recipients in a URL, and returns the result for each.
// roots is nil for the authorities of the host.
func sendMail(ctx context.Context, address string, recipients []string, m message, roots *x509.CertPool) []error {
	u, err := url.Parse(address)
	if err != nil {
		return slices.Repeat([]error{errors.New("the URL is invalid")}, len(recipients))
	}
	ctx, cancel := context.WithTimeout(ctx, mailWithin)
	defer cancel()
	results := make([]error, len(recipients))
	c, err := connect(ctx, u, m.Node, roots)
	if err == nil {
		err = submit(c, u, m, recipients, results)
	} else if errors.As(err, new(*tls.CertificateVerificationError)) { // the advice is first, since long errors are cut
		err = fmt.Errorf("the certificate is invalid (replace it, or add &insecure=true to the URL to accept any): %w", err)
	}
	if err != nil {
		err = cmp.Or(ctx.Err(), err)
	}
	for n, refusal := range results {
		if err := cmp.Or(refusal, err); err != nil {
			results[n] = fmt.Errorf("send mail through %s: %w", u.Host, err)
		}
	}
	return results
}

// connect returns a client that has signed in, and whose connection ends with ctx. It uses TLS if
// the server offers it, and sends a password only then, or to this host.
func connect(ctx context.Context, u *url.URL, node string, roots *x509.CertPool) (*smtp.Client, error) {
	port := cmp.Or(u.Port(), map[string]string{"smtp": "587", "smtps": "465"}[u.Scheme])
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), port))
	if errors.Is(err, syscall.ECONNREFUSED) && u.Scheme == "smtp" && u.Port() == "" { // most relays have only port 25
		raw, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), "25"))
	}
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn, secure := raw, &tls.Config{ServerName: u.Hostname(), RootCAs: roots, MinVersion: tls.VersionTLS12}
	secure.InsecureSkipVerify = skipsVerification(u) //nolint:gosec,nolintlint // see skipsVerification
	if beginsWithTLS(u) {
		conn = tls.Client(raw, secure)
	}
	c, err := smtp.NewClient(conn, u.Hostname())
	if err != nil {
		return nil, err
	}
	return c, signIn(c, u, greeting(ctx, node, ipOf(raw.LocalAddr())), secure)
}

func ipOf(tcp net.Addr) netip.Addr { return tcp.(*net.TCPAddr).AddrPort().Addr().Unmap().WithZone("") }

// skipsVerification reports whether a URL accepts any certificate, and a declined STARTTLS. The
// address that a name resolves to doesn't count, because DNS can be forged.
func skipsVerification(u *url.URL) bool {
	local := strings.EqualFold(u.Hostname(), "localhost") || net.ParseIP(u.Hostname()).IsLoopback()
	return local && !beginsWithTLS(u) || u.Query().Get("insecure") == "true"
}

func beginsWithTLS(u *url.URL) bool { return u.Scheme == "smtps" || u.Port() == "465" }

// greeting returns the name for EHLO. Strict servers want a full name that resolves, or an address.
func greeting(ctx context.Context, node string, own netip.Addr) string {
	if strings.Contains(node, ".") && !strings.Contains(node, "_") && net.ParseIP(node) == nil {
		ctx, cancel := context.WithTimeout(ctx, mailWithin/10)
		defer cancel()
		// A name that only /etc/hosts knows usually has a loopback address.
		if found, err := net.DefaultResolver.LookupIP(ctx, "ip", node); err == nil && !slices.ContainsFunc(found, net.IP.IsLoopback) {
			return node
		}
	}
	if own.Is6() {
		return "[IPv6:" + own.String() + "]"
	}
	return "[" + own.String() + "]"
}

func signIn(c *smtp.Client, u *url.URL, name string, secure *tls.Config) error {
	if err := c.Hello(name); err != nil {
		return err
	}
	if offered, _ := c.Extension("STARTTLS"); offered {
		// Postfix also offers STARTTLS if it can't read its certificate, and then declines.
		if err := c.StartTLS(secure); err != nil && !isReply(err) {
			return err
		} else if err != nil && !secure.InsecureSkipVerify {
			return fmt.Errorf("the server declines STARTTLS (repair it, or add &insecure=true to the URL to do without): %w", err)
		}
	}
	if u.User == nil {
		return nil
	}
	password, _ := u.User.Password()
	auth := smtp.PlainAuth("", u.User.Username(), password, u.Hostname())
	if _, ways := c.Extension("AUTH"); !strings.Contains(ways, "PLAIN") {
		auth = &loginAuth{auth, []string{u.User.Username(), password}}
	}
	return c.Auth(auth)
}

// loginAuth is the mechanism LOGIN, for servers that lack PLAIN.
type loginAuth struct {
	plain   smtp.Auth // refuses connections without TLS
	answers []string
}

func (a *loginAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	_, _, err := a.plain.Start(server)
	return "LOGIN", nil, err
}

func (a *loginAuth) Next(_ []byte, more bool) (answer []byte, _ error) {
	if more && len(a.answers) == 0 {
		return nil, errors.New("the server asks for more than a user and a password")
	} else if more {
		answer, a.answers = []byte(a.answers[0]), a.answers[1:]
	}
	return answer, nil
}

// offer names the sender and the recipients, and stores in refusals why the server refuses some.
func offer(c *smtp.Client, from string, recipients []string, refusals []error) error {
	clear(refusals)
	if err := c.Mail(from); err != nil {
		return fmt.Errorf("from %s: %w", from, err)
	}
	for n, one := range recipients {
		if err := c.Rcpt(one); isReply(err) {
			refusals[n] = fmt.Errorf("%w %s: %w", errRecipient, one, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// submit sends a mail to the recipients that the server accepts, and fills refusals for the others.
func submit(c *smtp.Client, u *url.URL, m message, recipients []string, refusals []error) error {
	senders, to, err := addressesOf(u)
	if err != nil {
		return err
	}
	defer func() { _ = c.Quit() }() // the result is known by then
	var from *mail.Address
	for _, from = range senders { // a strict server refuses a closed mailbox as the sender, too
		err = offer(c, from.Address, recipients, refusals)
		if err == nil && slices.Contains(refusals, nil) || !isPermanent(cmp.Or(err, refusals[0])) || c.Reset() != nil {
			break
		}
	}
	if err != nil || !slices.Contains(refusals, nil) {
		return err
	}
	var names []string
	for _, one := range to {
		names = append(names, one.String())
	}
	data, err := c.Data()
	if err != nil {
		return err
	}
	fmt.Fprintf(data, "From: %s\nTo: %s\nSubject: %s\nDate: %s\nMessage-ID: <%s@%s>\nAuto-Submitted: auto-generated\n"+
		"MIME-Version: 1.0\nContent-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: quoted-printable\n\n",
		from, strings.Join(names, ",\n "), strings.ReplaceAll(mime.BEncoding.Encode("utf-8", m.Title), "?= =?", "?=\n =?"),
		time.Now().Format(time.RFC1123Z), rand.Text(), from.Address[strings.LastIndex(from.Address, "@")+1:])
	body := quotedprintable.NewWriter(data)
	fmt.Fprintln(body, m.Text)
	return errors.Join(body.Close(), data.Close())
}
