package mailtext

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// maxHeaderBytes bounds the part of an Accept-Language header that is read.
const maxHeaderBytes = 512

type acceptLanguageKey struct{}

// WithAcceptLanguage returns a context for a request with that Accept-Language header.
func WithAcceptLanguage(ctx context.Context, header string) context.Context {
	return context.WithValue(ctx, acceptLanguageKey{}, header[:min(len(header), maxHeaderBytes)])
}

// Language returns the language of the template that a request prefers, or "" for the default.
func (t Templates) Language(ctx context.Context, kind Kind) (best string) {
	header, _ := ctx.Value(acceptLanguageKey{}).(string)
	available, bestWeight := slices.Sorted(maps.Keys(t.byKind[kind])), 0.0
	for item := range strings.SplitSeq(header, ",") {
		tag, parameter, hasWeight := strings.Cut(item, ";")
		weight := 1.0
		if hasWeight {
			_, number, _ := strings.Cut(parameter, "=")
			weight, _ = strconv.ParseFloat(strings.TrimSpace(number), 64) // 0 if it is malformed
		}
		if language, ok := closest(available, normalizeTag(tag)); ok && weight > bestWeight {
			best, bestWeight = language, weight
		}
	}
	return best
}

func normalizeTag(tag string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimSpace(tag)), "_", "-")
}

// chineseScripts has the scripts of the regional tags that browsers send.
var chineseScripts = map[string]string{
	"zh-cn": "zh-hans", "zh-sg": "zh-hans", "zh-tw": "zh-hant", "zh-hk": "zh-hant", "zh-mo": "zh-hant",
}

// closest returns, for de-at, the first that is available of de-at, de and another such as de-de.
// English falls back to the default, so that "en, de" does not get a German mail.
//
// REQUIRES: available is sorted.
func closest(available []string, tag string) (language string, ok bool) {
	if script := chineseScripts[tag]; script != "" && !slices.Contains(available, tag) {
		tag = script
	}
	for ; tag != ""; tag = tag[:max(0, strings.LastIndexByte(tag, '-'))] {
		for _, language := range available {
			if strings.HasPrefix(language+"-", tag+"-") {
				return language, true
			}
		}
		if tag == "en" {
			return "", true
		}
	}
	return "", false
}
