package js

import (
	"slices"
	"strings"
	"testing"
)

// exits says how each function of scripts passes the gate of a process. An entry that ends with *
// is a prefix.
var exits = map[string]string{
	"its work is a promise, which loop.gated delays": `httpPipeWrite httpSend netOpen netWrite netShutdown netStartTLS netLookup
		netRecords netUpgrade netSend netGoodbye objectCall linkSend`,
	"it calls the session": `bindingRedeem d1Run kvGet kvPut kvDelete kvList r2Head r2Get r2Put r2Delete r2List r2CreateUpload
		r2UploadPart r2CompleteUpload r2AbortUpload queueSend queueSendWithin messagePublish messageRequest messageSubscribe
		sqliteOpen sqliteRun sqliteAnswer sqliteVacuumInto`,
	"it waits by itself":                 "cachePut",
	"its reader waits":                   "clientWrite clientClose httpPipeEnd objectStream",
	"the batches of the volume wait":     "fsOpen fsClose fsWrite fsResize fsSync fsTouch fsChange",
	"the agent waits for the end":        "processExit",
	"logs don't wait":                    "print processWrite",
	"it only ends something, or forgets": "netClose httpClose objectUncall messageUnsubscribe cacheDelete sqliteClose sqliteDrop",
	"no process has it": `httpRespond httpBegin httpWrite httpPass httpEnd queueBatch queueVerdict linkHandOver websocket* storage*
		accepted* objectSelf objectReply objectAbort objectStreams objectOutOfMemory objectAgain objectBlock`,
	"it reaches only guests behind the same gate": `childSelf childStart childExit childAwait childRead
		childWrite childClose childSignal childHandle childSignals childListen childHasPort childDial childAccept`,
	"it sends nothing": `bindingGranted blobSign rateLimit cacheMatch messageReceive httpRequest httpHeaders httpConnection httpLeft
		httpLength httpRead httpReadAll httpArrived httpPipe httpPrepare httpDataURL httpBoundary httpMultipart netConnect netRead
		netFamily netReach netLimitsCiphers netReceive objectClasses objectNewID objectHasID objectOpen linkReceive processArguments
		processEvents processListen processCPU processMemory processAttached processRead clientPeer clientPort clientRead fsRead
		fsLoad fsInfo fsList fsLookup fsReadLink fsRealPath fsSpace sqliteNext projectIsStored netRoots netAddress`,
	"it only computes": `mapStack settings dueTime schedule clock wakeAfter environment requestTicks finish projectFind htmlTokens
		compression* encoding* url* crypto* node* intl* sharp* vm* wasm*`,
}

// A new function fails this test until somebody has decided how it passes the gate. The cache once
// let a process tell other guests of a commit that was not stored.
func TestEveryFunctionIsListedWithItsWayThroughTheGate(t *testing.T) {
	var listed []string
	for _, names := range exits {
		listed = append(listed, strings.Fields(names)...)
	}
	for _, part := range parts {
		for name := range part {
			if !slices.ContainsFunc(listed, func(entry string) bool {
				prefix, isPrefix := strings.CutSuffix(entry, "*")
				return name == entry || isPrefix && strings.HasPrefix(name, prefix)
			}) {
				t.Errorf("%s is not listed", name)
			}
		}
	}
}
