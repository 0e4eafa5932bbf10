package protocol

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// requestWith sends req and returns the response as an R. It returns an error if the response has another type.
func requestWith[R kmsg.Response](ctx context.Context, r kmsg.Requestor, req kmsg.Request) (R, error) {
	var zero R
	resp, err := r.Request(ctx, req)
	if err != nil {
		return zero, err
	}
	typed, ok := resp.(R)
	if !ok {
		return zero, fmt.Errorf("request with API key %d got a response of type %T", req.Key(), resp)
	}
	return typed, nil
}
