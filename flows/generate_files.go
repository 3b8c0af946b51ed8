package flows

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/flows/internal/chat"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// A conversation has only the ids of files. Each request reads them again, as the user who asked.

const (
	maxFiles = 20 // in a request
	// fileCopies is a file's cost in memory: its bytes, their base64, and the encoded request.
	fileCopies      = 5
	omittedFileNote = "(This message had an attachment that is not available.)"
)

var errNoRoomForFile = errors.New("newer files leave no room for this one")

// withFiles returns the messages with their files, and opens an account for their memory. A file
// that can't be sent is an error in the current question, and becomes a note in an earlier one.
func (g *generation) withFiles(ctx context.Context, api modelapi.API, account *memory.Account) (
	[]modelapi.Message, error,
) {
	account.Open(g.stream.Wiring.Memory, memory.PayerOf(g.run.AskerID(), ident.RoleUser, ""))
	messages, oldestFirst := slices.Clone(g.History), slices.Sorted(maps.Keys(g.Files))
	question := chat.LastTurn(messages[:g.TurnStart])
	tooOld := max(0, len(oldestFirst)-maxFiles) // how many files are over the limits
	for n := len(oldestFirst) - 1; n >= tooOld; n-- {
		at := oldestFirst[n]
		if at != question && g.NoOldFiles {
			break
		}
		switch file, err := g.readFile(ctx, api, g.Files[at], account); {
		case err == nil:
			messages[at].Files = []modelapi.File{file}
		case errors.Is(err, errNoRoomForFile):
			tooOld = n + 1
		case ctx.Err() != nil || !isRefusal(err) && !fault.Is(err, fault.Corruption):
			return nil, err
		case at == question:
			return nil, flowrun.Permanent(err)
		}
	}
	// They are left out in steps, so that most requests begin like the one before.
	step := chat.StepUpTo((len(oldestFirst)-tooOld)/2 + 1)
	tooOld += (step - tooOld%step) % step
	g.omittedFiles, g.sentOldFiles = 0, false
	for n, at := range oldestFirst {
		if m := &messages[at]; m.Files == nil || n < tooOld {
			m.Files, m.Text = nil, strings.TrimSpace(m.Text+chat.TextSeparator+omittedFileNote)
			g.omittedFiles++
		} else if at != question {
			g.sentOldFiles = true
		}
	}
	return messages, nil
}

func (g *generation) readFile(ctx context.Context, api modelapi.API, id string,
	account *memory.Account,
) (file modelapi.File, err error) {
	asker, refused, err := g.stream.asker(g.run)
	if refused != nil {
		err = fault.New(fault.PermissionDenied, "a file is read as the user who wrote the triggering "+
			"change, and this run has no such user, or may not act for them; write the row as a user")
	}
	if err != nil {
		return file, err
	}
	found, err := g.stream.Wiring.OpenFile(ctx, asker,
		cmp.Or(g.Into.Table.Namespace, g.run.namespace()), id)
	if err != nil {
		return file, err
	}
	// Half of the user's memory stays free, for the writes of the answer among other things.
	limit := min(modelapi.MaxFileBytes, account.Limit()/2/fileCopies)
	switch {
	case !api.Takes(found.Type):
		return file, detail.WithReason(fault.New(fault.InvalidParameter, "model %s can't read a file "+
			"of the type %.60q; attach another kind of file, or upload a text as text/plain",
			g.Model, found.Type), detail.ModelFile)
	case found.Size > limit:
		return file, detail.WithReason(fault.New(fault.PayloadTooLarge, "the file has %d bytes, over "+
			"the limit of %d for a model; attach a smaller one", found.Size, limit), detail.ModelFile)
	case found.Size > limit-account.Used()/fileCopies:
		return file, errNoRoomForFile
	}
	if err := account.Grow(found.Size * fileCopies); err != nil {
		return file, err
	}
	file = modelapi.File{Name: found.Name, MediaType: found.Type}
	file.Data, err = io.ReadAll(found.Content)
	return file, cmp.Or(err, checkContent(api, file))
}

// checkContent refuses a file that is not what its type says. A refusal of the whole request would
// not tell which file it is about, so all earlier ones would be left out.
func checkContent(api modelapi.API, f modelapi.File) error {
	const pdfHeaderWithin = 1024
	want, ok := "text in UTF-8", false
	switch found := http.DetectContentType(f.Data); {
	case modelapi.IsText(f.MediaType):
		ok = utf8.Valid(f.Data)
	case strings.HasPrefix(f.MediaType, "image/"):
		want, ok = "a PNG or JPEG image", strings.HasPrefix(found, "image/") && api.Takes(found)
	default:
		want, ok = "a PDF", bytes.Contains(f.Data[:min(len(f.Data), pdfHeaderWithin)], []byte("%PDF-"))
	}
	if ok {
		return nil
	}
	return detail.WithReason(fault.New(fault.InvalidParameter, "the file is not %s; save it in that "+
		"format, and attach it again", want), detail.ModelFile)
}
