package transport

import (
	"regexp"
	"slices"
	"strconv"
)

// maxLogs is the number of cluster logs whose leader is tracked. An endpoint normally serves one or a few.
const maxLogs = 100

var termPattern = regexp.MustCompile(`^([\w-]{1,64}) (\d{1,15})$`)

// term is the epoch in which a server leads a cluster log. It is zero for a server without a cluster.
type term struct {
	log   string
	epoch uint64
}

func parseTerm(header string) term {
	match := termPattern.FindStringSubmatch(header)
	if match == nil {
		return term{}
	}
	epoch, _ := strconv.ParseUint(match[2], 10, 64)
	return term{match[1], epoch}
}

// terms holds the newest term of each log, oldest first.
type terms []term

// isOver reports whether a leader with a later epoch has connected.
func (ts terms) isOver(t term) bool {
	return slices.ContainsFunc(ts, func(known term) bool { return known.log == t.log && known.epoch > t.epoch })
}

// begin records a term that is not over.
func (ts *terms) begin(t term) {
	if t.log != "" {
		*ts = append(slices.DeleteFunc(*ts, func(known term) bool { return known.log == t.log }), t)
		*ts = (*ts)[max(0, len(*ts)-maxLogs):]
	}
}
