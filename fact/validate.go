package fact

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Limits for specs. They keep records small, because a report may have thousands of them.
const (
	MaxArgs      = 1024
	MaxEnv       = 1024
	MaxSpecBytes = 64 << 10 // arguments and environment together
	MaxMemory    = 4 << 30  // bytes; what a 32-bit guest can address
	PageBytes    = 64 << 10 // the unit of WebAssembly memory
	MaxBackoff   = 60 * time.Second
	MaxCPU       = 1000 // millicores: a guest computes on one core at most
	MaxRun       = 365 * 24 * time.Hour
	MaxMounts    = 16
	MaxPath      = 1024     // bytes of the path of a mounted directory
	MaxImage     = 1024     // bytes of the name of an image
	MaxScratch   = 64 << 30 // bytes
)

var (
	namePattern = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9._-]{0,62}[a-zA-Z0-9])?$`)
	hashPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
)

// ValidID reports whether s is an instance ID: a UUID in lower case.
func ValidID(s string) bool {
	id, err := uuid.Parse(s)
	return err == nil && id.String() == s
}

// CertificateStore is the provider whose keys hold the certificates for HTTPS. It is no valid name.
const CertificateStore = "/acme"

// ValidName reports whether s is a valid name for an instance or a node: 1 to 64 letters, digits,
// dots, dashes and underscores, with a letter or digit at both ends. It must not look like an ID.
func ValidName(s string) bool { return namePattern.MatchString(s) && !ValidID(s) }

// Defaults for specs.
const (
	DefaultMemory  = 64 << 20 // bytes
	DefaultBackoff = time.Second
	DefaultScratch = 64 << 20 // bytes
	// DefaultResponseTime is how long a response to an HTTP request may take to begin.
	DefaultResponseTime = 30 * time.Second
)

// WithDefaults returns a copy of the spec with defaults for everything that is not set: restart
// policy on-failure, a backoff of one second, 64 MiB of memory, 64 MiB for files that the guest
// writes, and keep on partition. [StopsOnPartition] has the default of schedules.
func WithDefaults(s *pb.InstanceSpec) *pb.InstanceSpec {
	if s == nil {
		return nil // ValidateSpec returns the error
	}
	s = proto.CloneOf(s)
	if s.GetProcess() {
		withProcessDefaults(s)
	}
	if ServesHTTP(s) {
		withHTTPDefaults(s)
	}
	if s.RestartPolicy == nil {
		s.RestartPolicy = &pb.RestartPolicy{}
	}
	if IsWorker(s) {
		withWorkerDefaults(s)
	}
	if HasSchedule(s) && s.RestartPolicy.PolicyType == pb.PolicyType_POLICY_TYPE_UNSPECIFIED {
		s.RestartPolicy.PolicyType = pb.PolicyType_POLICY_TYPE_ON_SCHEDULE
	}
	if s.RestartPolicy.PolicyType == pb.PolicyType_POLICY_TYPE_UNSPECIFIED {
		s.RestartPolicy.PolicyType = pb.PolicyType_POLICY_TYPE_ON_FAILURE
	}
	if s.RestartPolicy.Backoff == nil {
		s.RestartPolicy.Backoff = durationpb.New(DefaultBackoff)
	}
	s.KeepsSchedule = HasSchedule(s) && !StopsOnPartition(s)
	if s.OnPartition == pb.OnPartition_ON_PARTITION_UNSPECIFIED {
		s.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	}
	withMemoryDefaults(s)
	s.ScratchLimitBytes = proto.Uint64(ScratchLimit(s))
	return s
}

// ScratchLimit returns how much a guest may write to its files, in bytes.
func ScratchLimit(s *pb.InstanceSpec) uint64 {
	if s.ScratchLimitBytes == nil {
		return DefaultScratch
	}
	return s.GetScratchLimitBytes()
}

// ValidateSpec returns an error for the user if the spec is invalid.
func ValidateSpec(s *pb.InstanceSpec) error {
	if s == nil {
		return fmt.Errorf("the request has no spec")
	}
	if !ValidName(s.GetName()) {
		return fmt.Errorf("name %q: want 1 to 64 letters, digits, dots, dashes or underscores, and not an id", s.GetName())
	}
	if !hashPattern.MatchString(s.GetModuleHash()) && s.GetRedirect() == "" {
		return fmt.Errorf("module %q: want sha256: and 64 lower-case hex digits", s.GetModuleHash())
	}
	if m := s.GetMemoryLimitBytes(); m < PageBytes || m > MaxMemory {
		return fmt.Errorf("memory limit of %d bytes: want from 64KiB to 4GiB", m)
	}
	switch s.GetOnPartition() {
	case pb.OnPartition_ON_PARTITION_KEEP, pb.OnPartition_ON_PARTITION_STOP, pb.OnPartition_ON_PARTITION_UNSPECIFIED:
	default:
		return fmt.Errorf("on partition %q: want keep or stop", s.GetOnPartition())
	}
	if err := validatePolicy(s.GetRestartPolicy()); err != nil {
		return err
	}
	for _, validate := range []func(*pb.InstanceSpec) error{
		validateComputing, validateFiles, validateWorker, validateStatic, validateHTTP, validateRouteRules, validateSchedule,
		validateSecrets, validateStep, validateUpdate, validateSpin, validateProcess, validateObjects, validateExec,
	} {
		if err := validate(s); err != nil {
			return err
		}
	}
	return validateStrings(s)
}

func validateStep(s *pb.InstanceSpec) error {
	switch file := s.GetUnlessExists(); {
	case s.GetReleaseStep() && (KindOf(s) != Command || !RunsOnce(s)):
		return errors.New("a release step runs once to its end, so it has no --http, --schedule or --restart")
	case file == "":
	case !s.GetReleaseStep() || s.GetVolume() == "":
		return errors.New("unless-exists skips a release step if its volume has a file: add release-step and volume")
	case !validMount(file) || file == s.GetVolume() || strings.HasPrefix(file+"/", "/tmp/") ||
		!strings.HasPrefix(file, strings.TrimSuffix(s.GetVolume(), "/")+"/"):
		return fmt.Errorf("unless-exists %.200q: want an absolute path in the volume %s, outside of /tmp", file, s.GetVolume())
	}
	return nil
}

func validateUpdate(s *pb.InstanceSpec) error {
	for _, id := range s.GetReplaces() {
		if !ValidID(id) {
			return fmt.Errorf("replaced instance %q: want a UUID in lower case", id)
		}
	}
	// A schedule or a process can: its runs wait until the old instance has ended.
	if len(s.GetReplaces()) > 0 && StopsOnPartition(s) && !HasSchedule(s) && !TakesOver(s) {
		return fmt.Errorf("an instance that must not run twice (on partition: stop) can't replace others while they run")
	}
	if s.GetPrevious() == nil {
		return nil
	}
	if s.GetPrevious().GetPrevious() != nil {
		return fmt.Errorf("the previous spec has a previous one itself")
	}
	if err := ValidateSpec(s.GetPrevious()); err != nil {
		return fmt.Errorf("previous spec: %w", err)
	}
	return nil
}

func validateFiles(s *pb.InstanceSpec) error {
	if n := len(s.GetFiles()); n > MaxMounts {
		return fmt.Errorf("%d directories with files: at most %d", n, MaxMounts)
	}
	for _, m := range s.GetFiles() {
		if !hashPattern.MatchString(m.GetFilesHash()) {
			return fmt.Errorf("files %q: want sha256: and 64 lower-case hex digits", m.GetFilesHash())
		}
		where := m.GetPath()
		if !validMount(where) {
			return fmt.Errorf("path %q for files: want an absolute path without . and .., and at most %d bytes", where, MaxPath)
		}
	}
	if scratch := s.GetScratchLimitBytes(); scratch > MaxScratch {
		return fmt.Errorf("scratch limit of %d bytes: want at most 64GiB", scratch)
	}
	return nil
}

// ValidateMounts returns an error unless a spec could have these files and a volume at this path.
func ValidateMounts(mounts []*pb.FileMount, volume string) error {
	if !validMount(volume) {
		return fmt.Errorf("volume %.80q: want an absolute path such as /data", volume)
	}
	return validateFiles(&pb.InstanceSpec{Files: mounts})
}

// Stored returns the hashes of what an instance needs from the module stores: its module, and its
// files.
func Stored(s *pb.InstanceSpec) []string {
	if KindOf(s) == Redirect {
		return nil
	}
	hashes := []string{s.GetModuleHash()}
	for _, m := range s.GetFiles() {
		if !slices.Contains(hashes, m.GetFilesHash()) {
			hashes = append(hashes, m.GetFilesHash())
		}
	}
	return hashes
}

// Referenced returns the hashes of what must stay in the module stores for an instance: what it
// needs to run, what it needs for a rollback, and earlier static files.
func Referenced(s *pb.InstanceSpec) []string {
	hashes := Stored(s)
	more := s.GetEarlierFiles()
	if s.GetPrevious() != nil {
		more = append(Stored(s.GetPrevious()), more...)
	}
	for _, hash := range more {
		if !slices.Contains(hashes, hash) {
			hashes = append(hashes, hash)
		}
	}
	return hashes
}

func validateComputing(s *pb.InstanceSpec) error {
	if cpu := s.GetCpuMillicores(); cpu > MaxCPU {
		return fmt.Errorf("cpu of %d millicores: want at most %d, since a guest computes on one core at a time", cpu, MaxCPU)
	}
	if s.GetCpuHard() && s.GetCpuMillicores() == 0 {
		return fmt.Errorf("cpu hard is set without a cpu limit: set how many millicores the instance may use")
	}
	if t := s.GetRunTimeout(); t != nil {
		if err := t.CheckValid(); err != nil {
			return fmt.Errorf("run timeout: %w", err)
		}
		if d := t.AsDuration(); d < 0 || d > MaxRun {
			return fmt.Errorf("run timeout %s: want from 0s (no limit) to %s", d, MaxRun)
		}
	}
	return nil
}

func validatePolicy(p *pb.RestartPolicy) error {
	switch p.GetPolicyType() {
	case pb.PolicyType_POLICY_TYPE_NEVER, pb.PolicyType_POLICY_TYPE_ALWAYS, pb.PolicyType_POLICY_TYPE_ON_FAILURE,
		pb.PolicyType_POLICY_TYPE_ON_SCHEDULE, pb.PolicyType_POLICY_TYPE_ON_DEMAND:
	default:
		return fmt.Errorf("restart policy %q: want never, always or on-failure", p.GetPolicyType())
	}
	if b := p.GetBackoff(); b != nil {
		if err := b.CheckValid(); err != nil {
			return fmt.Errorf("restart backoff: %w", err)
		}
		if d := b.AsDuration(); d < 0 || d > MaxBackoff {
			return fmt.Errorf("restart backoff %s: want from 0s to %s", d, MaxBackoff)
		}
	}
	return nil
}

func validateStrings(s *pb.InstanceSpec) error {
	if len(s.GetArgs()) > MaxArgs {
		return fmt.Errorf("%d arguments: at most %d", len(s.GetArgs()), MaxArgs)
	}
	if len(s.GetEnv()) > MaxEnv {
		return fmt.Errorf("%d environment variables: at most %d", len(s.GetEnv()), MaxEnv)
	}
	if n := max(len(s.GetOrigin().GetImage()), len(s.GetOrigin().GetModuleHash())); n > MaxImage {
		return fmt.Errorf("the origin takes %d bytes: at most %d", n, MaxImage)
	}
	size := 0
	for _, a := range s.GetArgs() {
		if strings.ContainsRune(a, 0) {
			return fmt.Errorf("argument %q contains a zero byte, which WASI does not support", a)
		}
		size += len(a)
	}
	for k, v := range s.GetEnv() {
		if k == "" || strings.ContainsAny(k, "=\x00") || strings.ContainsRune(v, 0) {
			return fmt.Errorf("environment variable %q: the name must not be empty or contain =, and zero bytes are not allowed", k)
		}
		size += len(k) + len(v)
	}
	if size > MaxSpecBytes {
		return fmt.Errorf("arguments and environment take %d bytes: at most %d", size, MaxSpecBytes)
	}
	return nil
}
