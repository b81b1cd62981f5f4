// Package shop has guards of each kind. Its tests notice only some.
package shop

import (
	"errors"
	"os"
	"slices"
)

var errDenied = errors.New("only an admin may do that")

func checkName(name string) error {
	if name == "" {
		return errors.New("the name is empty")
	}
	return nil
}

func store(f *os.File, admin bool, term int, name string) error {
	switch {
	case !admin:
		return errDenied
	case term < 2:
		return nil
	}
	if err := checkName(name); err != nil {
		return err
	}
	if n, err := f.WriteString(name); err != nil || n < len(name) {
		return errors.Join(err, errors.New("the name is incomplete"))
	}
	return f.Sync()
}

func sweep(file string, used, old bool) error {
	if used {
		return nil
	}
	if old {
		return os.Remove(file)
	}
	return nil
}

func order(count int) (err error) {
	if count < 1 {
		err = errors.New("the order is empty")
	}
	return err
}

func deleteOwn(files []string) []string {
	return slices.DeleteFunc(files, func(name string) bool { return name != "own" })
}

// inStock returns an error unless the shop has an item.
func inStock(count int) error {
	if count > 0 {
		return nil
	}
	return errors.New("it is sold out")
}

// Sell has its test in another package.
func Sell(count int) error { return checkResult(inStock(count)) }

func checkResult(err error) error { return err }
