package access

import (
	"context"
	"io"
	"log/slog"
	"path/filepath"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// AuditFile is the name of the audit log in a node's data directory.
	AuditFile = "audit.log"
	// auditMegabytes limits its size. A full log is renamed, and the oldest one is deleted.
	auditMegabytes = 10
	auditFiles     = 4
)

// AuditLog records who changed what, and who was refused. Each voter records the calls that it
// serves: nearly all of them are in the log of the node that led at that time.
type AuditLog struct {
	file io.Closer
	log  *slog.Logger
}

// OpenAuditLog returns the audit log in a data directory. The file is created by the first record.
func OpenAuditLog(dir string) *AuditLog {
	file := &lumberjack.Logger{Filename: filepath.Join(dir, AuditFile), MaxSize: auditMegabytes, MaxBackups: auditFiles - 1}
	return &AuditLog{file: file, log: slog.New(slog.NewJSONHandler(file, nil))}
}

// Record adds a line.
func (l *AuditLog) Record(ctx context.Context, call rpc.Audited) {
	attrs := []slog.Attr{
		slog.String("caller", call.Caller.String()), slog.String("method", call.Method), slog.String("target", call.Target),
		slog.String("correlation_id", tracing.CorrelationID(ctx)),
	}
	if call.Err != nil {
		attrs = append(attrs, slog.String("code", string(rpc.CodeOf(call.Err))), slog.Any("err", call.Err))
		l.log.LogAttrs(ctx, slog.LevelWarn, "failed", attrs...)
		return
	}
	l.log.LogAttrs(ctx, slog.LevelInfo, "done", attrs...)
}

// Close closes the file.
func (l *AuditLog) Close() error { return l.file.Close() }
