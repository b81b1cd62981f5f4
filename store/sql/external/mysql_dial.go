package external

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"

	"github.com/go-sql-driver/mysql"

	"github.com/wasmatrix/wasmatrix/capability"
)

// mysqlConfig returns the configuration for all links to a server. The driver's defaults allow one
// statement per text, and no local files.
func mysqlConfig(s capability.Settings) *mysql.Config {
	config := mysql.NewConfig()
	config.User, config.Passwd, config.Net, config.Addr = s.Backend.User, s.Backend.Password, "tcp", s.Backend.Hosts[0]
	config.TLS, config.AllowFallbackToPlaintext = tlsConfig(s, config.Addr), s.SSLMode() == capability.SSLPrefer
	config.MaxAllowedPacket = 2 * (capability.MaxStatement + capability.MaxArguments) // the server has its own limit
	config.Logger = &mysql.NopLogger{}
	config.ConnectionAttributes = "program_name:wasmatrix"
	return config
}

func dialMySQL(ctx context.Context, config *mysql.Config, database string) (*link, error) {
	m := &mySQL{config: config.Clone()}
	m.config.DBName = database
	var err error
	if m.conn, m.socket, err = connectMySQL(ctx, m.config); err != nil {
		return nil, err
	}
	l := &link{session: m, socket: m.socket.TCPConn, database: database}
	if m.inner, err = innerOf(m.conn); err != nil {
		l.close()
		return nil, err
	}
	if err := l.setUp(ctx, m.setUp); err != nil {
		return nil, err
	}
	return l, nil
}

// mysqlConn is what the driver's connections can do.
type mysqlConn interface {
	driver.Conn
	driver.ExecerContext
	driver.QueryerContext
	driver.Pinger
	driver.Validator
}

func connectMySQL(ctx context.Context, config *mysql.Config) (mysqlConn, *limitedSocket, error) {
	socket := &limitedSocket{left: maxMySQLRow}
	config = config.Clone()
	config.DialFunc = func(ctx context.Context, _, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		socket.TCPConn, _ = c.(*net.TCPConn)
		return socket, err
	}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, nil, err
	}
	c, err := connector.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	return c.(mysqlConn), socket, nil //nolint:forcetypeassert // every test would fail
}

// maxMySQLRow is the most that the driver may read for one row, with room for headers and TLS.
const maxMySQLRow = capability.MaxRows + 1<<20

// limitedSocket keeps the driver from reading a row of up to 1 GiB into memory.
type limitedSocket struct {
	*net.TCPConn

	left int // bytes
}

func (s *limitedSocket) Read(b []byte) (int, error) {
	if s.left <= 0 {
		return 0, errors.New("the row is too large")
	}
	n, err := s.TCPConn.Read(b)
	s.left -= n
	return n, err
}

func (m *mySQL) cancel(ctx context.Context) error { return m.kill(ctx, "QUERY") }

func (m *mySQL) terminate(ctx context.Context) error { return m.kill(ctx, "CONNECTION") }

func (m *mySQL) kill(ctx context.Context, what string) error {
	config := m.config.Clone()
	config.Addr, config.DBName = m.socket.RemoteAddr().String(), "" // the host's name may stand for several servers
	other, _, err := connectMySQL(ctx, config)
	if err != nil {
		return err
	}
	defer other.Close()
	_, err = other.ExecContext(ctx, fmt.Sprintf("KILL %s %d", what, m.id), nil)
	return err
}
