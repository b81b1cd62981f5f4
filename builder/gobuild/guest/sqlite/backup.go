package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"
	"strings"
)

// vacuumTarget returns the expression after VACUUM INTO, or "" for other statements.
func vacuumTarget(query string) string {
	cut := func(word string) bool {
		query = strings.TrimSpace(query)
		found := len(query) >= len(word) && strings.EqualFold(query[:len(word)], word)
		if found {
			query = query[len(word):]
		}
		return found
	}
	if Locate == nil || !cut("VACUUM") {
		return ""
	}
	if cut("main"); !cut("INTO") {
		return ""
	}
	return query
}

// vacuumInto copies the database into a plain file of the guest.
func (c *Conn) vacuumInto(ctx context.Context, target string, args []driver.NamedValue) (err error) {
	name, err := c.value(ctx, "SELECT "+target, args...)
	if err != nil {
		return err
	}
	path, _ := pathOf(fmt.Sprint(name))
	if !isEmpty(path) {
		return c.driver.Translate(failed, errors.New("output file already exists"))
	}
	_, err = c.value(ctx, "PRAGMA wasmatrix_vacuum")
	if err != nil {
		return err
	}
	defer func() {
		_, failure := c.wholeConn.ExecContext(context.WithoutCancel(ctx), "SELECT wasmatrix_vacuumed(-1)", nil)
		err = errors.Join(err, c.driver.translate(failure))
	}()
	file, err := os.Create(path)
	if err != nil {
		return c.driver.Translate(cantOpen, err)
	}
	if err = errors.Join(c.copyTo(ctx, file), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

func (c *Conn) copyTo(ctx context.Context, file *os.File) error {
	for at := int64(0); ; {
		v, err := c.value(ctx, "SELECT wasmatrix_vacuumed(?)", driver.NamedValue{Ordinal: 1, Value: at})
		part, _ := v.([]byte)
		if len(part) == 0 {
			return err
		}
		if _, err := file.Write(part); err != nil {
			return err
		}
		at += int64(len(part))
	}
}
