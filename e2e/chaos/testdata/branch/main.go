// Branch is a process that carries out the same orders as teller.c.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"time"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	_ "github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

func main() {
	db, err := sql.Open("wasmatrix", "sql/bank")
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(":3000", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, unread := io.ReadAll(r.Body)
		conn, err := db.Conn(context.Background())
		if err == nil {
			defer conn.Close()
		}
		if err = errors.Join(unread, err); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		for line := range strings.Lines(string(body)) {
			o := &order{conn: conn}
			_, o.err = fmt.Sscan(line, &o.kind, &o.id, &o.from, &o.to, &o.amount, &o.pause)
			o.carryOut()
			fmt.Fprintf(w, "%d %d %d %d %d %q\n", o.status(), o.mayHaveCommitted, o.position, o.sum, o.checksum, fmt.Sprint(o.err))
		}
	})))
}

type order struct {
	conn                        *sql.Conn
	kind                        string
	id, from, to, amount, pause int64

	err                                       error
	mayHaveCommitted, position, sum, checksum int64
}

const (
	record = "INSERT INTO transfers (id, source, target, amount, single) VALUES (?, ?, ?, ?, ?) RETURNING position, 0, 0"
	sums   = "SELECT (SELECT coalesce(max(position), 0) FROM transfers), sum(balance), sum(number * balance) FROM accounts WHERE "
)

func (o *order) carryOut() {
	switch o.kind {
	case "single":
		o.mayHaveCommitted, o.position = 1, o.run(record, o.id, o.from, o.to, o.amount, 1)[0]
		return
	case "read":
		o.add("true")
		return
	case "snapshot":
		o.run("BEGIN")
		o.add("number % 2 = 0")
		time.Sleep(time.Duration(o.pause) * time.Millisecond)
		o.add("number % 2 = 1")
	default:
		if o.transfer(); o.err == nil && o.kind != "abandoned" {
			o.mayHaveCommitted = 1
			o.run("COMMIT")
		}
	}
	_, _ = o.conn.ExecContext(context.Background(), "ROLLBACK") // it fails if the transaction has ended
}

func (o *order) transfer() {
	if o.kind == "deferred" {
		o.run("BEGIN")
	} else {
		o.run("BEGIN IMMEDIATE")
	}
	o.move(o.from, -o.amount)
	time.Sleep(time.Duration(o.pause) * time.Millisecond)
	o.move(o.to, o.amount)
	o.position = o.run(record, o.id, o.from, o.to, o.amount, 0)[0]
}

// move computes the new balance in the guest, so that a stale read would lose an update.
func (o *order) move(account, change int64) {
	balance := o.run("SELECT balance, 0, 0 FROM accounts WHERE number = ?", account)[0]
	o.run("UPDATE accounts SET balance = ? WHERE number = ?", balance+change, account)
}

func (o *order) add(condition string) {
	row := o.run(sums + condition)
	o.position, o.sum, o.checksum = row[0], o.sum+row[1], o.checksum+row[2]
}

// run runs a statement, unless an earlier one has failed.
func (o *order) run(text string, args ...any) (row [3]int64) {
	if o.err != nil {
		return row
	}
	err := o.conn.QueryRowContext(context.Background(), text, args...).Scan(&row[0], &row[1], &row[2])
	if !errors.Is(err, sql.ErrNoRows) {
		o.err = err
	}
	return row
}

func (o *order) status() int {
	if o.err == nil {
		return 0
	}
	e := wasmatrix.ErrInternal
	errors.As(o.err, &e)
	return int(e.Status)
}
