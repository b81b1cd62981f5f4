package abi

// NoConnection stands for a job that is sent outside of a transaction.
const NoConnection = -1

// Queue is a queue at a provider.
type Queue struct{ Capability, Name string }

// JobOptions are the options of a job.
type JobOptions struct {
	Key   string
	Delay int64 // milliseconds
}

// Send sends a job, and returns its id.
func (q Queue) Send(connection int64, data []byte, o JobOptions) (id string, err error) {
	Calling.Lock()
	defer Calling.Unlock()
	at, size := Data(data)
	if _, err := Called(QueueSend(q.Capability, q.Name, at, size, o.Key, o.Delay, connection)); err != nil {
		return "", err
	}
	return string(Result()), nil
}
