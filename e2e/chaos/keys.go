package chaos

import (
	"context"
	"fmt"
	"strings"
)

const (
	// keysName is the name of the instances of testdata/keys.c, and so of their bucket.
	keysName = "keys"
	// keyRepeats is how often a stored value repeats the item's. Large values are more likely to
	// be damaged.
	keyRepeats = 1000
	// keyNotFound is a status of the guest ABI.
	keyNotFound = "-6"
)

// keyShelf is the shelf of replicated keys, which guests read and write.
type keyShelf struct{ field *field }

func (k keyShelf) Put(ctx context.Context, via int, item Item) error {
	return k.change(ctx, via, fmt.Sprintln("set", item.Name, strings.Repeat(item.Value, keyRepeats)))
}

func (k keyShelf) Remove(ctx context.Context, via int, item Item) error {
	return k.change(ctx, via, fmt.Sprintln("delete", item.Name))
}

func (k keyShelf) change(ctx context.Context, via int, order string) error {
	answers, err := k.field.post(ctx, k.field.nodes[via], "/"+keysName, order, 1)
	if err == nil && !strings.HasPrefix(answers[0], "0 ") {
		err = fmt.Errorf("%.30s: %s", order, answers[0])
	}
	return err
}

func (k keyShelf) Read(ctx context.Context, via int, items []Item) (map[string]string, error) {
	var orders strings.Builder
	for _, item := range items {
		fmt.Fprintln(&orders, "get", item.Name)
	}
	answers, err := k.field.post(ctx, k.field.nodes[via], "/"+keysName, orders.String(), len(items))
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for n, item := range items {
		switch status, value, _ := strings.Cut(answers[n], " "); {
		case status == keyNotFound:
		case status != "0":
			return nil, fmt.Errorf("get %s: %s", item.Name, answers[n])
		case value == strings.Repeat(item.Value, keyRepeats):
			values[item.Name] = item.Value
		default:
			values[item.Name] = fmt.Sprintf("%d bytes, with %s", len(value), strings.ReplaceAll(value, item.Value, ""))
		}
	}
	return values, nil
}
