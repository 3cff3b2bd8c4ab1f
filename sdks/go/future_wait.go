package holdfast

import (
	"cmp"
	"errors"
	"slices"
)

// Select waits until one of the futures has a result, and returns the one whose result is first in the journal.
// That result can be a failure, which its Get returns. Select itself fails only on a cancellation or misuse.
//
// The other operations continue, and a wait for a signal consumes one only if it is selected. A future keeps its
// result, so remove it from the arguments before you select again.
func Select(ctx Context, futures ...Awaitable) (Awaitable, error) {
	c, err := enter(ctx, "Select")
	if err != nil {
		return nil, err
	}
	first, err := c.selectFirst(operationsOf(futures))
	if err != nil {
		return nil, err
	}
	return futures[first], nil
}

// SelectIndex is [Select] for a slice of futures. It returns the index of the selected one, or -1 with an error.
func SelectIndex[F Awaitable](ctx Context, futures ...F) (int, error) {
	c, err := enter(ctx, "SelectIndex")
	if err != nil {
		return -1, err
	}
	return c.selectFirst(operationsOf(futures))
}

func (c *handlerContext) selectFirst(ops []*operation) (int, error) {
	if len(ops) == 0 {
		return -1, c.fail(usageErrorf("Select requires at least one future"))
	}
	first, err := c.await(ops...)
	if err != nil {
		return -1, err
	}
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	c.session.usage.selected(ops[first])
	c.session.receiveChoice(ops[first], first)
	return first, nil
}

// All waits until every future has succeeded, or returns the failure that is first in the journal. The other operations
// then continue. Return the error to stop and undo them, or use [Future.Cancel].
//
// For futures of different types, write All[Awaitable].
func All[F Awaitable](ctx Context, futures ...F) error {
	c, err := enter(ctx, "All")
	if err != nil {
		return err
	}
	// The results are received in journal order, so a replay consumes the same signals before a failure.
	for ops := operationsOf(futures); len(ops) > 0; {
		first, err := c.await(ops...)
		if err != nil {
			return err
		}
		if err := c.readFailure(ops[first]); err != nil {
			return err
		}
		var arrived []*operation
		arrived, ops = c.session.splitArrived(slices.Delete(ops, first, first+1))
		for _, op := range arrived {
			if _, err := c.await(op); err != nil {
				return err
			}
			if err := c.readFailure(op); err != nil {
				return err
			}
		}
	}
	return nil
}

// readFailure returns the failure of an operation to the handler, if it has one.
func (c *handlerContext) readFailure(op *operation) error {
	err := op.failure()
	if err != nil {
		c.session.receiveStatus(op)
	}
	return err
}

// splitArrived removes the operations that repeated waits for all of ops would select next, and returns them in that
// order. This saves a scan of ops for each result. It takes the lock.
func (s *session) splitArrived(ops []*operation) (arrived, remaining []*operation) {
	// The position of a wait for a signal or event depends on what the other waits consume.
	if slices.ContainsFunc(ops, func(op *operation) bool { return op.signal != nil }) {
		return nil, ops
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	remaining = ops[:0]
	for _, op := range ops {
		if position := op.result.position; position != 0 && (s.cancelPosition == 0 || position < s.cancelPosition) {
			arrived = append(arrived, op)
		} else {
			remaining = append(remaining, op)
		}
	}
	slices.SortFunc(arrived, func(a, b *operation) int { return cmp.Compare(a.result.position, b.result.position) })
	return arrived, remaining
}

// Wait waits until every future has a result, and returns their failures, joined in the order of the arguments.
// A cancellation ends the wait immediately. To return on the first failure, use [All].
func Wait[F Awaitable](ctx Context, futures ...F) error {
	c, err := enter(ctx, "Wait")
	if err != nil {
		return err
	}
	var failures []error
	for _, future := range futures {
		op := future.operation()
		if _, err := c.await(op); err != nil {
			return err
		}
		if err := c.readFailure(op); err != nil {
			failures = append(failures, err)
		}
	}
	if len(failures) == 1 {
		return failures[0]
	}
	return errors.Join(failures...)
}

func operationsOf[F Awaitable](futures []F) []*operation {
	ops := make([]*operation, len(futures))
	for i, future := range futures {
		ops[i] = future.operation()
	}
	return ops
}
