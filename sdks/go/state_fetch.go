package holdfast

import "holdfast/internal/wire"

// stateFetch is the read for which the handler waits, if the server has withheld a large state. The read is recorded
// like any eager read, so a replay does not wait.
type stateFetch struct {
	isFetching bool
	fetched    *wire.FetchedState
}

// readEagerly issues a read that is recorded with its result, and returns it with that result. If the read is new
// and has IsFetched, the server supplies the result.
func (c *handlerContext) readEagerly(cache *stateCache, read *wire.Command) (*wire.Command, error) {
	issued, err := c.issueRead(read)
	if err != nil {
		return nil, err
	}
	if issued == read && read.IsFetched {
		response, ok := c.session.awaitFetchedState()
		if !ok {
			return nil, c.session.unwind()
		}
		if read.Keys = response.Keys; response.Value.Set {
			read.Result = wire.ValueResult(response.Value.Value)
		}
		if read.Type == wire.TypeGetEagerState {
			cache.known[read.Key] = read.Result
		}
		for _, entry := range response.Rest {
			cache.known[entry.Key] = wire.ValueResult(entry.Value)
			if read.Type == wire.TypeGetEagerStateKeys {
				read.Keys = append(read.Keys, entry.Key)
			}
		}
		cache.isComplete = response.IsComplete
	}
	c.session.recordStateRead(issued)
	return issued, nil
}

// issueRead is issue for an eager read. It expects the response before it releases the lock.
func (c *handlerContext) issueRead(read *wire.Command) (*wire.Command, error) {
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.rejection(); err != nil {
		s.reportRejectedCommand(read)
		return nil, err
	}
	issued, err := c.issueLocked(read)
	s.isFetching = issued == read && read.IsFetched
	return issued, err
}

// awaitFetchedState takes the lock. It returns false if the attempt ends.
func (s *session) awaitFetchedState() (*wire.FetchedState, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.isFetching && !s.isOver {
		s.wake.Wait()
	}
	response := s.fetched
	s.fetched = nil
	return response, !s.isOver
}

func (s *session) receiveFetchedState(response *wire.FetchedState) {
	if !s.isFetching {
		s.failProtocol("state that no read has requested")
		return
	}
	s.isFetching, s.fetched = false, response
}
