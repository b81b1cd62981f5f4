package problem

import (
	"net/url"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// NearlyFull is the share of its quota at which somebody should look after a database or a bucket.
	NearlyFull = 0.8
	// unservedAfter is how long a job may wait in a queue without workers.
	unservedAfter = time.Minute
)

// Data describes what the voters store.
type Data struct {
	Databases []*pb.Database // at least those that are nearly full
	Blobs     []*pb.BlobBucket
	Keys      []*pb.KeyBucket
	Queues    []*pb.Queue
}

// OfData returns what is nearly full, and the queues with dead jobs or jobs that nobody takes.
func OfData(data Data) (all List) {
	full := func(what, provider, name, link string, used float64) {
		if used >= NearlyFull {
			all.Add(Warning, Quota, provider+"/"+name, link,
				"%s %s has used %.0f%% of its quota: delete data, or raise the quota of provider %s",
				what, name, 100*used, provider).App = appOf(name)
		}
	}
	for _, d := range data.Databases {
		link := "/databases?name=" + url.QueryEscape(d.GetName())
		full("Database", d.GetProviderId(), d.GetName(), link, share(d.GetSizeBytes(), d.GetQuotaBytes()))
	}
	for _, b := range data.Blobs {
		full("Bucket", b.GetProviderId(), b.GetName(), "/blobs", share(b.GetUsedBytes(), b.GetQuotaBytes()))
	}
	for _, b := range data.Keys {
		full("The bucket of keys", b.GetProviderId(), b.GetName(), "", share(b.GetUsedBytes(), b.GetQuotaBytes()))
	}
	for _, q := range data.Queues {
		name, link := q.GetName(), "/queues?name="+url.QueryEscape(q.GetName())
		if q.GetDead() > 0 {
			all.Add(Warning, Job, name+" dead", link,
				"Dead jobs in queue %s: %d. See why with `wasmatrix queue ls --dead %[1]s`, then retry or purge them",
				name, q.GetDead()).App = appOf(name)
		}
		if q.GetWorkers() == 0 && q.GetRunning() == 0 && q.GetLag().AsDuration() > unservedAfter {
			all.Add(Warning, Job, name+" unserved", link,
				"Queue %s has jobs, but no worker: deploy a component with this queue, or purge them", name).App = appOf(name)
		}
	}
	return all
}
