package ingress

import (
	"context"
	"iter"
	"maps"
	"net/url"
	"strconv"
)

// ScheduleFilter selects the schedules that match all of its nonzero fields.
type ScheduleFilter struct {
	// Prefix is the beginning of the name.
	Prefix         string
	Service, Scope string
	Status         ScheduleStatus
	// Missed selects schedules that have missed an occurrence.
	Missed bool
	// PageSize defaults to 100, and can be up to 1,000.
	PageSize int
	// Cursor continues after an earlier page.
	Cursor string
}

// List returns one page of schedules, and the cursor of the next page, which is empty after the last. Declared schedules
// come first, and each group is sorted by name. Next and History have at most one entry.
func (s *ScheduleClient) List(ctx context.Context, filter ScheduleFilter) (page []*ScheduleInfo, cursor string, err error) {
	scope, err := s.client.scheduleScope(filter.Scope)
	if err != nil {
		return nil, "", err
	}
	query := url.Values{
		"prefix": {filter.Prefix}, "service": {filter.Service}, "scope": {scope},
		"status": {string(filter.Status)}, "cursor": {filter.Cursor},
	}
	maps.DeleteFunc(query, func(_ string, values []string) bool { return values[0] == "" })
	if filter.Missed {
		query.Set("missed", "true")
	}
	if filter.PageSize != 0 {
		query.Set("limit", strconv.Itoa(filter.PageSize))
	}
	r := get("schedules")
	r.query = "?" + query.Encode()
	response, err := fetchScheduleJSON[struct {
		Items      []scheduleResponse
		NextCursor string
	}](ctx, s.client, r)
	if err != nil {
		return nil, "", err
	}
	for _, item := range response.Items {
		page = append(page, item.info(s.client.keys()))
	}
	return page, response.NextCursor, nil
}

// All iterates over every page of [ScheduleClient.List], and ends after an error. The loop may delete schedules.
func (s *ScheduleClient) All(ctx context.Context, filter ScheduleFilter) iter.Seq2[*ScheduleInfo, error] {
	return func(yield func(*ScheduleInfo, error) bool) {
		for remaining := filter; ; {
			page, cursor, err := s.List(ctx, remaining)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, info := range page {
				if !yield(info, nil) {
					return
				}
			}
			if cursor == "" {
				return
			}
			remaining.Cursor = cursor
		}
	}
}
