package flags

import (
	"time"

	"github.com/wasmatrix/wasmatrix/internal/moment"
)

// Moment returns the value of a flag for a point in time, which is zero by default.
func Moment() *Value[time.Time] {
	return &Value[time.Time]{parse: func(text string) (time.Time, error) { return moment.Parse(text, time.Now()) }}
}
