package web

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func (v *visit) keyTarget(name string) *pb.KeyTarget {
	provider, bucket := v.store()
	return &pb.KeyTarget{ProviderId: provider, Bucket: bucket, Key: name}
}

func showKeys(v *visit) (g.Node, error) {
	all, err := ask(v, v.s.cfg.Data.ListKeyBuckets, &pb.ListKeyBucketsRequest{})
	var stores []string
	for _, b := range all.GetBuckets() {
		if v.owns(b.GetName()) {
			stores = append(stores, b.GetProviderId()+"/"+b.GetName())
		}
	}
	others := v.choose("Bucket", append(stores,
		v.grantedStores(capability.TypeKV, func(component string) string { return component })...))
	if err != nil || others == nil {
		return g.If(err == nil, empty("The app has no keys.")), err
	}
	prefix, last := v.keyTarget(v.query.Get("prefix")), ""
	page, err := ask(v, v.s.cfg.Console.Keys.ListKeys, &pb.ListKeysRequest{
		Target: prefix, After: v.query.Get("after"), Limit: perPage,
	})
	if err != nil {
		return others, err
	}
	table := h.Table(rows(page.GetKeys(), func(name string) g.Node {
		last = name
		return h.Tr(cell("key", link(v.inList("key", "key", name), foreignCode(name))))
	}, "key"))
	return g.Group{others,
		card("keys", "Bucket "+plain(prefix.GetBucket()), prefixForm(v), either(last != "", table, empty("No keys.")),
			nextLink(page.GetMore(), v.at("keys", "prefix", prefix.GetKey(), "after", last))),
		card("new", "New key", filterForm(h.Action("./key"), hidden("in", v.query.Get("in")), textField("key", "Key", "", h.Required()),
			h.Button(g.Text("Add")))),
	}, nil
}

func showKey(v *visit) (g.Node, error) {
	name := v.query.Get("key")
	stored, err := ask(v, v.s.cfg.Console.Keys.GetKey, &pb.GetKeyRequest{Target: v.keyTarget(name)})
	if err != nil {
		return nil, err
	}
	head, text := cutMetadata(stored.GetValue())
	if !isEditable(text) {
		return v.content(name, bytes.NewReader(stored.GetValue()), form("", button("delete", "Delete")))
	}
	return g.Group{keyForm(name, string(text), stored),
		g.If(head != nil, card("metadata", "Metadata", preformatted(strings.TrimPrefix(string(head), scriptValue))))}, nil
}

// scriptValue begins a value that a script has stored with metadata. A line of JSON follows.
const scriptValue = "\xffwasmatrix-kv\n"

// cutMetadata returns that beginning, which an edit keeps, and the value itself.
func cutMetadata(stored []byte) (head, value []byte) {
	rest, has := bytes.CutPrefix(stored, []byte(scriptValue))
	if _, value, _ = bytes.Cut(rest, []byte("\n")); !has || len(value) == 0 { // a large one is in other keys
		return nil, stored
	}
	return stored[:len(stored)-len(value)], value
}

func keyForm(name, text string, stored *pb.GetKeyResponse) g.Node {
	return card("key", plain(name),
		form("", hidden("revision", fmt.Sprint(stored.GetRevision())), textArea("value", "Value", text, 6),
			button("save", "Save"), g.If(stored.GetRevision() > 0, button("delete", "Delete")),
			g.If(stored.GetExpiresAt() != nil, classed("muted", "It expires at ", at(new(stored.GetExpiresAt().AsTime()))))))
}

func changeKey(v *visit) (g.Node, error) {
	name, keys := v.query.Get("key"), v.s.cfg.Console.Keys
	if v.field("do") == "delete" {
		if question := v.unconfirmed("Delete the key "+name+"?", v.inList("key", "key", name)); question != nil {
			return question, nil
		}
		_, err := ask(v, keys.DeleteKey, &pb.DeleteKeyRequest{Target: v.keyTarget(name)})
		return v.done(err, v.inList("keys"))
	}
	stored, err := ask(v, keys.GetKey, &pb.GetKeyRequest{Target: v.keyTarget(name)})
	if err == nil && v.field("revision") != fmt.Sprint(stored.GetRevision()) {
		err = rpc.Errorf(rpc.InvalidRequest, "the value has changed to %.200q meanwhile; save again to replace that", stored.GetValue())
	}
	if err == nil {
		head, before := cutMetadata(stored.GetValue())
		req := &pb.PutKeyRequest{
			Target: v.keyTarget(name), Value: slices.Concat(head, withBreaksOf(before, v.field("value"))),
			IfRevision: new(stored.GetRevision()),
		}
		if stored.GetExpiresAt() != nil {
			req.Ttl = durationpb.New(max(time.Second, time.Until(stored.GetExpiresAt().AsTime())))
		}
		_, err = ask(v, keys.PutKey, req)
	}
	if err != nil {
		return keyForm(name, v.field("value"), stored), err
	}
	return v.done(nil, v.inList("keys"))
}

// withBreaksOf returns an edited text with the line breaks that it had before.
func withBreaksOf(before []byte, text string) []byte {
	if bytes.Contains(before, []byte("\r\n")) {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	return []byte(text)
}
