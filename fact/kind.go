package fact

import pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"

// Kind is what the instances of a spec do.
type Kind int

const (
	// Command is one guest that runs until it ends, and again as its restart policy says.
	Command Kind = iota
	// Handler runs guests for HTTP requests.
	Handler
	// Scheduled runs a guest at the times of a schedule.
	Scheduled
	// Static answers HTTP requests with files.
	Static
	// Redirect answers HTTP requests with another URL.
	Redirect
	// Worker runs a guest for each job of a queue, or each message to a subject.
	Worker
	// Process is one guest that runs all the time, and gets all HTTP requests.
	Process
)

// KindOf returns the kind of a valid spec.
func KindOf(s *pb.InstanceSpec) Kind {
	switch routed := len(s.GetHttp()) > 0; {
	case routed && s.GetRedirect() != "":
		return Redirect
	case routed && s.GetStatic():
		return Static
	case routed && s.GetProcess():
		return Process
	case routed:
		return Handler
	case HasSchedule(s):
		return Scheduled
	case IsWorker(s):
		return Worker
	}
	return Command
}

// Traits describes a kind.
type Traits struct {
	// Routed instances get HTTP requests. They are proven once they run.
	Routed bool
	// Resident instances have one guest for as long as they run. A new version is on trial until that
	// guest has run for a moment.
	Resident bool
	// Guests is set if a module runs for the instances.
	Guests bool
	// Files instances have packed files in place of a module.
	Files bool
}

// Traits returns the properties of a kind.
func (k Kind) Traits() Traits {
	switch k {
	case Command:
		return Traits{Guests: true, Resident: true}
	case Handler:
		return Traits{Guests: true, Routed: true}
	case Process:
		return Traits{Guests: true, Routed: true, Resident: true}
	case Scheduled:
		return Traits{Guests: true}
	case Static:
		return Traits{Routed: true, Files: true}
	case Redirect:
		return Traits{Routed: true}
	case Worker:
		return Traits{Guests: true}
	}
	return Traits{}
}

// TraitsOf returns the properties of a valid spec's kind.
func TraitsOf(s *pb.InstanceSpec) Traits { return KindOf(s).Traits() }

// RunsOnce reports whether the instances of a spec are tasks: their guest is never restarted.
func RunsOnce(s *pb.InstanceSpec) bool {
	return s.GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_NEVER
}
