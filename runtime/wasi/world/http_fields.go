package world

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

const (
	// maxFieldName and maxFieldValue limit one HTTP header field.
	maxFieldName, maxFieldValue = 8 << 10, 64 << 10
	// fieldCost is added to the length of each field.
	fieldCost = 64
)

// fields are the header or trailers of a request or response.
type fields struct {
	list      []capability.HTTPField
	immutable bool
	guest     *Guest
	size      int // counted in guest.held
}

// Drop releases the fields.
func (f *fields) Drop(context.Context) { f.charge(-f.size) }

func (f *fields) charge(bytes int) {
	f.guest.Hold(bytes)
	f.size += bytes
}

// newFields returns fields that came from outside. Components get all names in lower case.
func (g *Guest) newFields(list []capability.HTTPField) *fields {
	f := &fields{guest: g, immutable: true, list: list}
	for i, field := range list {
		list[i].Name = strings.ToLower(field.Name)
		f.charge(fieldCost + len(field.Name) + len(field.Value))
	}
	return f
}

// SetFields gives the guest fields that it can't change.
func (g *Guest) SetFields(to abi.Slot, list []capability.HTTPField) { to.SetObject(g.newFields(list)) }

// SetTrailers writes an option with fields.
func (g *Guest) SetTrailers(to abi.Slot, list []capability.HTTPField) {
	if len(list) == 0 {
		to.SetCase(abi.None)
		return
	}
	g.SetFields(to.SetCase(abi.Some), list)
}

// TakeTrailers reads an option with fields, and releases them.
func TakeTrailers(ctx context.Context, option abi.Value) []capability.HTTPField {
	which, trailers := option.Case()
	if which == abi.None {
		return nil
	}
	f := trailers.Object().(*fields)
	f.Drop(ctx)
	return f.list
}

// The cases of header-error.
const (
	invalidSyntax = iota
	forbidden
	immutable
	sizeExceeded // since WASI 0.3
)

// forbiddenFields are set by the host. wasmtime forbids the same ones.
var forbiddenFields = []string{
	"connection", "host", "http2-settings", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection",
	"transfer-encoding", "upgrade",
}

// check returns which case of header-error a field is, if any. Clients of gRPC need "te: trailers".
func check(name, value string) (which int, valid bool) {
	if len(name) > maxFieldName || len(value) > maxFieldValue {
		return sizeExceeded, false
	}
	if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
		return invalidSyntax, false
	}
	name = strings.ToLower(name) // not before, as some other letters become ASCII
	if slices.Contains(forbiddenFields, name) || name == "te" && !strings.EqualFold(value, "trailers") {
		return forbidden, false
	}
	return 0, true
}

// add adds a field, or returns which case of header-error it is.
func (f *fields) add(name, value string) (which int, valid bool) {
	if which, valid := check(name, value); !valid {
		return which, false
	}
	f.charge(fieldCost + len(name) + len(value))
	f.list = append(f.list, capability.HTTPField{Name: strings.ToLower(name), Value: value})
	return 0, true
}

func (f *fields) remove(name string) {
	f.list = slices.DeleteFunc(f.list, func(field capability.HTTPField) bool {
		if !strings.EqualFold(field.Name, name) {
			return false
		}
		f.charge(-fieldCost - len(field.Name) - len(field.Value))
		return true
	})
}

// change changes fields that a guest may change, and returns the result. Names and values have been
// read before.
func (c Call) change(f *fields, do func() (which int, valid bool)) {
	which, changed := immutable, false
	if !f.immutable {
		which, changed = do()
	}
	if !changed {
		c.refuse(which)
		return
	}
	c.Result().SetCase(abi.OK)
}

// refuse returns a header-error.
func (c Call) refuse(which int) {
	to := c.Result().SetCase(abi.Failed)
	if which >= len(to.Type().Fields) {
		abi.Fail("an HTTP header field is too long: its name may have %d bytes, and its value %d", maxFieldName, maxFieldValue)
	}
	to.SetCase(which)
}

// fieldValue reads a value. Of one that is too long, it only reads as much as shows that.
func fieldValue(v abi.Value) string {
	b := v.Bytes()
	return string(b[:min(len(b), maxFieldValue+1)])
}

// fieldValues reads the values for a name. Their memory is counted when they are added, so their
// number is limited here.
func fieldValues(v abi.Items) []string {
	if v.Len() > maxHeld/fieldCost {
		abi.Fail("an HTTP header field has %d values", v.Len())
	}
	all := make([]string, 0, v.Len())
	size := 0
	for i := range v.Len() {
		value := fieldValue(v.At(i))
		if size += len(value); size > maxHeld {
			abi.Fail("the HTTP headers of the guest have more than %d bytes", maxHeld)
		}
		all = append(all, value)
	}
	return all
}

const httpTypes = "wasi:http/types#"

var fieldFunctions = Functions{
	httpTypes + "[constructor]fields": func(c Call) { c.Result().SetObject(&fields{guest: c.Guest}) },
	httpTypes + "[static]fields.from-list": func(c Call) {
		f := &fields{guest: c.Guest}
		entries := c.Arg(0).Items()
		for i := range entries.Len() {
			entry := entries.At(i)
			if which, added := f.add(entry.Field(0).Text(MaxText), fieldValue(entry.Field(1))); !added {
				f.charge(-f.size)
				c.refuse(which)
				return
			}
		}
		c.Result().SetCase(abi.OK).SetObject(f)
	},
	httpTypes + "[method]fields.get": func(c Call) {
		f, name := c.Arg(0).Object().(*fields), c.Arg(1).Text(MaxText)
		setValues(c.Result(), f.values(name))
	},
	httpTypes + "[method]fields.get-and-delete": func(c Call) { // since WASI 0.3
		f, name := c.Arg(0).Object().(*fields), c.Arg(1).Text(MaxText)
		switch {
		case f.immutable:
			c.Result().SetCase(abi.Failed).SetCase(immutable)
			return
		case !httpguts.ValidHeaderFieldName(name):
			c.Result().SetCase(abi.Failed).SetCase(invalidSyntax)
			return
		}
		setValues(c.Result().SetCase(abi.OK), f.values(name))
		f.remove(name)
	},
	httpTypes + "[method]fields.has": func(c Call) {
		f, name := c.Arg(0).Object().(*fields), c.Arg(1).Text(MaxText)
		named := func(field capability.HTTPField) bool { return strings.EqualFold(field.Name, name) }
		c.Result().SetBool(slices.ContainsFunc(f.list, named))
	},
	httpTypes + "[method]fields.set": func(c Call) {
		f, name, values := c.Arg(0).Object().(*fields), c.Arg(1).Text(MaxText), fieldValues(c.Arg(2).Items())
		c.change(f, func() (int, bool) {
			for _, value := range values { // change either all or nothing
				if which, valid := check(name, value); !valid {
					return which, false
				}
			}
			f.remove(name)
			for _, value := range values {
				f.add(name, value)
			}
			return 0, true
		})
	},
	httpTypes + "[method]fields.append": func(c Call) {
		f, name, value := c.Arg(0).Object().(*fields), c.Arg(1).Text(MaxText), fieldValue(c.Arg(2))
		c.change(f, func() (int, bool) { return f.add(name, value) })
	},
	httpTypes + "[method]fields.delete": func(c Call) {
		f, name := c.Arg(0).Object().(*fields), c.Arg(1).Text(MaxText)
		c.change(f, func() (int, bool) {
			f.remove(name)
			return invalidSyntax, httpguts.ValidHeaderFieldName(name)
		})
	},
	httpTypes + "[method]fields.entries":  fieldEntries,
	httpTypes + "[method]fields.copy-all": fieldEntries, // since WASI 0.3
	httpTypes + "[method]fields.clone": func(c Call) {
		f := c.Arg(0).Object().(*fields)
		copied := c.newFields(slices.Clone(f.list))
		copied.immutable = false
		c.Result().SetObject(copied)
	},
}

// values returns all values for a name.
func (f *fields) values(name string) (all []string) {
	for _, field := range f.list {
		if strings.EqualFold(field.Name, name) {
			all = append(all, field.Value)
		}
	}
	return all
}

func setValues(to abi.Slot, values []string) {
	out := to.SetLen(len(values))
	for i, value := range values {
		copy(out.At(i).Room(len(value)), value)
	}
}

func fieldEntries(c Call) {
	f := c.Arg(0).Object().(*fields)
	out := c.Result().SetLen(len(f.list))
	for i, field := range f.list {
		out.At(i).Field(0).SetText(field.Name)
		copy(out.At(i).Field(1).Room(len(field.Value)), field.Value)
	}
}
