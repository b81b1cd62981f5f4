package world

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// Candidate is the version of WASI that the SDKs for Spin 2 use, and so Spin's file server. Its
// messages get all their parts at once, and changes of fields have no result.
const Candidate = "@0.2.0-rc-2023-10-18"

const candidateTypes = "wasi:http/types" + Candidate + "#"

var candidateFunctions = Functions{
	candidateTypes + "[constructor]fields": func(c Call) {
		f, entries := &fields{guest: c.Guest}, c.Arg(0).Items()
		for i := range entries.Len() {
			c.Yield(c.Context) // forbidden fields take no memory, so nothing limits their number
			f.mustAdd(entries.At(i).Field(0).Text(MaxText), fieldValue(entries.At(i).Field(1)))
		}
		c.Result().SetObject(f)
	},
	candidateTypes + "[method]fields.set": func(c Call) {
		f, name, values := c.changeable(), c.Arg(1).Text(MaxText), fieldValues(c.Arg(2).Items())
		f.remove(name)
		for _, value := range values {
			f.mustAdd(name, value)
		}
	},
	candidateTypes + "[method]fields.append": func(c Call) { c.changeable().mustAdd(c.Arg(1).Text(MaxText), fieldValue(c.Arg(2))) },
	candidateTypes + "[method]fields.delete": func(c Call) { c.changeable().remove(c.Arg(1).Text(MaxText)) },

	candidateTypes + "[constructor]outgoing-response": func(c Call) {
		status := c.Arg(0).Uint()
		if status < 100 || status > 599 {
			abi.Fail("a response has the status %d; want 100 to 599", status)
		}
		c.Result().SetObject(&Response{status: status, header: c.copyFields(c.Arg(1))})
	},
	candidateTypes + "[constructor]outgoing-request": func(c Call) {
		r := &Request{header: c.copyFields(c.Arg(4))}
		r.set(&r.method, readCase(c.Arg(0), methods))
		path, _ := optionalText(c.Arg(1))
		r.set(&r.path, path)
		if which, scheme := c.Arg(2).Case(); which == abi.Some {
			r.set(&r.scheme, readCase(scheme, schemes))
			r.hasScheme = true
		}
		authority, _ := optionalText(c.Arg(3))
		r.set(&r.authority, authority)
		c.Result().SetObject(r)
	},
}

// mustAdd adds a field, or ends the guest if the field is invalid. It leaves out those that the
// host sets, because such guests often pass on all fields that they have received.
func (f *fields) mustAdd(name, value string) {
	if which, added := f.add(name, value); !added && which != forbidden {
		abi.Fail("the HTTP header field %.100q is invalid, or its value has more than %d bytes", name, maxFieldValue)
	}
}

// changeable returns the fields whose method is called. Those from outside get a list of their own.
func (c Call) changeable() *fields {
	f := c.Arg(0).Object().(*fields)
	if f.immutable {
		f.list, f.immutable = slices.Clone(f.list), false
	}
	return f
}

// copyFields returns a copy of borrowed fields for a new message.
func (c Call) copyFields(borrowed abi.Value) *fields {
	f := &fields{guest: c.Guest}
	for _, field := range borrowed.Object().(*fields).list {
		f.mustAdd(field.Name, field.Value)
	}
	return f
}

// SendCandidate is like [Call.Send] with the arguments of the [Candidate]. It checks the parts of
// the request, because the constructor can't fail.
func (c Call) SendCandidate() (*Exchange, error) {
	r, options := c.Arg(0).Object().(*Request), &RequestOptions{}
	if which, given := c.Arg(1).Case(); which == abi.Some {
		for i := range options.limits {
			if which, ms := given.Field(i).Case(); which == abi.Some {
				options.limits[i] = option[uint64]{ms.Uint() * uint64(time.Millisecond), true}
			}
		}
	}
	if !isMethod(r.method) || r.hasScheme && !isScheme(r.scheme) || !isAuthority(r.authority) || !isPath(r.path) {
		r.Drop(c.Context)
		return nil, &capability.Error{Reason: capability.URIInvalid, Message: "the method or the URL of the request is invalid"}
	}
	x, refused := c.Send(r, options)
	if x == nil {
		return nil, &capability.Error{Reason: httpErrors[refused], Message: string(httpErrors[refused])}
	}
	return x, nil
}

// SetCandidateError writes an error of the [Candidate]'s wasi:http.
func SetCandidateError(to abi.Slot, err error) {
	const invalidURL, timeout, protocol, unexpected = 0, 1, 2, 3
	e, which := capability.FromError(err), unexpected
	switch {
	case e.Reason == capability.URIInvalid:
		which = invalidURL
	case e.Status == capability.Timeout:
		which = timeout
	case e.Reason == capability.ProtocolError:
		which = protocol
	}
	to.SetCase(which).SetText(e.Message)
}
