package jshttp

import "github.com/wasmatrix/wasmatrix/runtime/js/native"

// Functions are the functions that host.ts declares.
var Functions = native.Functions{
	"httpRequest":    request,
	"httpHeaders":    requestHeaders,
	"httpConnection": connection,
	"httpLeft":       left,

	"httpRespond": respond,
	"httpBegin":   begin,
	"httpWrite":   write,
	"httpPass":    pass,
	"httpEnd":     end,

	"httpLength":  textLength,
	"httpRead":    read,
	"httpReadAll": readAll,
	"httpArrived": arrived,
	"httpClose":   closeBody,

	"httpPipe":      openPipe,
	"httpPipeWrite": writePipe,
	"httpPipeEnd":   endPipe,

	"httpPrepare": prepare,
	"httpSend":    send,
	"httpDataURL": dataURL,

	"httpBoundary":  boundary,
	"httpMultipart": multipart,
}
