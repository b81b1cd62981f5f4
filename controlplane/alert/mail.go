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
	"net/smtp"
	"net/url"
	"strings"
	"time"
)

// mailWithin limits one attempt. Some servers delay their greeting.
const mailWithin = 20 * time.Second

// addressesOf returns the sender and the recipients in the URL of a mail server.
func addressesOf(u *url.URL) (from *mail.Address, to []*mail.Address, err error) {
	query, err := url.ParseQuery(strings.ReplaceAll(u.RawQuery, "+", "%2B")) // as in ops+alerts@example.com
	if err == nil {
		to, err = mail.ParseAddressList(strings.Join(query["to"], ","))
	}
	if err != nil || len(to) == 0 {
		return nil, nil, errors.New("the URL needs recipients, as in ?to=a@example.com,b@example.com")
	}
	if from, err = mail.ParseAddress(cmp.Or(query.Get("from"), u.User.Username())); err == nil {
		return from, to, nil
	}
	if query.Has("from") {
		return nil, nil, fmt.Errorf("from=%.80s: %w", query.Get("from"), err)
	}
	return to[0], to, nil
}

// sendMail uses TLS if the server offers it, and sends a password only then, or to this host. roots
// is nil for the authorities of the host.
func sendMail(ctx context.Context, address string, m message, roots *x509.CertPool) error {
	u, err := url.Parse(address)
	if err != nil {
		return errors.New("the URL is invalid")
	}
	ctx, cancel := context.WithTimeout(ctx, mailWithin)
	defer cancel()
	port := cmp.Or(u.Port(), map[string]string{"smtp": "587", "smtps": "465"}[u.Scheme])
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), port))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn, secure := raw, &tls.Config{ServerName: u.Hostname(), RootCAs: roots, MinVersion: tls.VersionTLS12}
	if u.Scheme == "smtps" || port == "465" {
		conn = tls.Client(raw, secure)
	}
	c, err := smtp.NewClient(conn, u.Hostname())
	if err == nil {
		err = signIn(c, u, m.Node, secure)
	}
	if err == nil {
		err = submit(c, u, m)
	}
	if err != nil {
		return fmt.Errorf("send mail through %s: %w", u.Host, cmp.Or(ctx.Err(), err))
	}
	return nil
}

func signIn(c *smtp.Client, u *url.URL, node string, secure *tls.Config) error {
	if err := c.Hello(node); err != nil {
		return err
	}
	if offered, _ := c.Extension("STARTTLS"); offered {
		if err := c.StartTLS(secure); err != nil {
			return err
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

func submit(c *smtp.Client, u *url.URL, m message) error {
	from, to, err := addressesOf(u)
	if err != nil {
		return err
	}
	if err := c.Mail(from.Address); err != nil {
		return err
	}
	var names []string
	for _, one := range to {
		if err := c.Rcpt(one.Address); err != nil {
			return fmt.Errorf("to %s: %w", one.Address, err)
		}
		names = append(names, one.String())
	}
	data, err := c.Data()
	if err != nil {
		return err
	}
	fmt.Fprintf(data, "From: %s\nTo: %s\nSubject: %s\nDate: %s\nMessage-ID: <%s@%s>\nAuto-Submitted: auto-generated\n"+
		"MIME-Version: 1.0\nContent-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: quoted-printable\n\n",
		from, strings.Join(names, ",\n "), mime.BEncoding.Encode("utf-8", m.Title), time.Now().Format(time.RFC1123Z),
		rand.Text(), m.Node)
	body := quotedprintable.NewWriter(data)
	fmt.Fprintln(body, m.Text)
	if err := errors.Join(body.Close(), data.Close()); err != nil {
		return err
	}
	_ = c.Quit() // the server has accepted the mail
	return nil
}
