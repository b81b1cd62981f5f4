package rpc

import (
	"errors"
	"io"
	"iter"

	"google.golang.org/grpc"
)

// Messages takes the results of a call that opens a stream, and returns its messages. An error is
// the last element. To stop early, the caller must also end the call's context.
func Messages[M any](stream grpc.ServerStreamingClient[M], opening error) iter.Seq2[*M, error] {
	return func(yield func(*M, error) bool) {
		if opening != nil {
			yield(nil, opening)
			return
		}
		for {
			if m, err := stream.Recv(); errors.Is(err, io.EOF) || !yield(m, err) || err != nil {
				return
			}
		}
	}
}
