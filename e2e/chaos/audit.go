package chaos

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ncruces/go-sqlite3"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// audit returns the violations of the whole storm so far. The faults and the customers' orders must
// have ended. It keeps a copy of the database.
func (b *bank) audit(ctx context.Context, within time.Duration) []Violation {
	defer b.record()
	if err := b.works(ctx, within); err != nil {
		return []Violation{{Problem: BankClosed, Details: err.Error()}}
	}
	var content []byte
	err := poll(ctx, within, func() (err error) {
		// Followers learn of a commit with the next one, which may be in any database.
		err = b.execute(ctx, b.field.nodes[0], "other", fmt.Sprint("PRAGMA user_version = ", b.ids.Add(1)))
		if err == nil {
			content, err = b.sameCopies(ctx)
		}
		return err
	})
	var books Books
	path := filepath.Join(b.dir, "bank.db")
	if err == nil {
		err = os.WriteFile(path, content, 0o600)
	}
	if err == nil {
		books, err = readBooks(path)
	}
	if err != nil {
		return []Violation{{Problem: BadCopies, Details: err.Error()}}
	}
	return append(CheckBooks(b.orders, books), b.checkCopies(ctx, books)...)
}

// works returns an error unless a transfer and a read succeed through each node.
func (b *bank) works(ctx context.Context, within time.Duration) error {
	random := rand.New(rand.NewPCG(b.seed, uint64(b.ids.Load())))
	for _, via := range b.field.nodes {
		err := poll(ctx, within, func() error {
			orders, err := b.order(ctx, via, random, immediate, single, read)
			for _, o := range orders {
				if o.Phase != OK {
					return errors.New(o.String())
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// record adds the new orders to the history.
func (b *bank) record() {
	b.field.history.Add(Event{What: Ordered, Orders: b.orders[b.recorded:]})
	b.recorded = len(b.orders)
}

// sameCopies returns the file of the database if all voters have the same.
func (b *bank) sameCopies(ctx context.Context) (content []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	status, err := b.field.links[b.field.nodes[0]].control.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
	if err != nil {
		return nil, err
	}
	hashes, copies := map[string][]string{}, 0
	for _, n := range b.field.nodes {
		if !slices.Contains(status.GetVoters(), n.Name) {
			continue
		}
		paths, err := filepath.Glob(filepath.Join(n.DataDir, "databases", "*", "files", "sql."+bankName+".*.db"))
		if err != nil || len(paths) != 1 {
			return nil, errors.Join(fmt.Errorf("%s has the copies %q", n.Name, paths), err)
		}
		if content, err = os.ReadFile(paths[0]); err != nil {
			return nil, err
		}
		hash := fmt.Sprintf("%.6x", sha256.Sum256(content))
		hashes[hash] = append(hashes[hash], n.Name)
		copies++
	}
	if len(hashes) != 1 || copies != b.field.voters {
		return nil, fmt.Errorf("the voters %v have %d hashes: %v", status.GetVoters(), len(hashes), hashes)
	}
	return content, nil
}

// readBooks checks the integrity of a database's file, and reads it.
func readBooks(path string) (books Books, err error) {
	db, err := sqlite3.OpenFlags(path, sqlite3.OPEN_READONLY)
	if err != nil {
		return books, err
	}
	each := func(query string, take func(row *sqlite3.Stmt)) error {
		rows, _, err := db.Prepare(query)
		if err != nil {
			return err
		}
		for rows.Step() {
			take(rows)
		}
		return errors.Join(rows.Err(), rows.Close())
	}
	var damage error
	err = errors.Join(
		each("PRAGMA integrity_check", func(row *sqlite3.Stmt) {
			if said := row.ColumnText(0); said != "ok" {
				damage = errors.Join(damage, errors.New(said))
			}
		}),
		each("SELECT id, source, target, amount FROM transfers ORDER BY position", func(row *sqlite3.Stmt) {
			books.Ledger = append(books.Ledger, Transfer{row.ColumnInt64(0), row.ColumnInt64(1), row.ColumnInt64(2), row.ColumnInt64(3)})
		}),
		each("SELECT balance FROM accounts ORDER BY number", func(row *sqlite3.Stmt) {
			books.Balances = append(books.Balances, row.ColumnInt64(0))
		}))
	return books, errors.Join(damage, err, db.Close())
}
