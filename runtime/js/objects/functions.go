package jsobjects

import (
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// Functions are those that host.ts declares.
var Functions = native.Functions{
	"objectClasses": classes, "objectNewID": newID, "objectHasID": hasID,
	"objectStream": stream, "objectCall": call, "objectUncall": uncall, "objectOpen": open,
	"linkReceive": linkReceive, "linkSend": linkSend, "linkHandOver": linkHandOver,

	"objectSelf": inGuest(self), "objectReply": inGuest(reply), "objectAbort": inGuest(abort),
	"objectStreams": inGuest(countStreams), "objectOutOfMemory": inObject(outOfMemory),

	"storageRun": inObject(run), "storageHold": inObject(hold), "storageSync": inObject(awaitGate),
	"storageWriting": inObject(writing), "storageEmptied": inObject(emptied), "storageNext": inObject(next),

	"acceptedAdd": inGuest(accept), "acceptedList": inObject(listSockets), "acceptedAuto": inObject(autoResponse),
	"acceptedSend": withSocket(sendFrame), "acceptedRelease": withSocket(release), "acceptedAbout": withSocket(describe),
	"acceptedAttach": withSocket(attach),
}

type guestFunction func(c *native.Call, g *objects.Guest) (any, error)

var errNoObject = native.TypeError("only a Durable Object can do this")

// inGuest adapts a function for objects and entrypoints.
func inGuest(f guestFunction) native.Function {
	return func(c *native.Call) (any, error) {
		if c.Object == nil {
			return nil, errNoObject
		}
		return f(c, c.Object)
	}
}

// inObject adapts a function for objects.
func inObject(f guestFunction) native.Function {
	return func(c *native.Call) (any, error) {
		if c.Object == nil || c.Object.Storage == nil {
			return nil, errNoObject
		}
		return f(c, c.Object)
	}
}
