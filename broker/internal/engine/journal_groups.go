package engine

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// journalGroups returns a callback that replaces done. Before it calls done, it saves the changes to groups that kfake
// saves only at a clean stop: deletions, and the start offsets of share groups.
func (c *Client) journalGroups(req kmsg.Request, done func(kmsg.Response, error)) func(kmsg.Response, error) {
	e := c.engine
	shareGroup, isShareRequest := changedShareGroup(req)
	_, isDeletion := req.(*kmsg.DeleteGroupsRequest)
	if e.dir == nil || !isShareRequest && !isDeletion {
		return done
	}
	save := func(resp kmsg.Response) {
		defer c.recoverPanic(req, nil, done)
		var err error
		if deleted, ok := resp.(*kmsg.DeleteGroupsResponse); ok {
			err = e.saveDeletedGroups(deleted)
		} else {
			err = e.saveShareStarts(shareGroup)
		}
		if err != nil {
			done(nil, err)
			return
		}
		done(resp, nil)
	}
	return func(resp kmsg.Response, err error) {
		if err != nil || c.staysIdle(req, resp) {
			done(resp, err)
			return
		}
		go save(resp) // a callback must not block
	}
}

// staysIdle reports whether a ShareFetch and the one before it in its session both named and returned no partition. The
// first such fetch can still give a start offset to a partition that full fetches have passed over.
func (c *Client) staysIdle(req kmsg.Request, resp kmsg.Response) bool {
	last := c.idleShareSession
	c.idleShareSession = ""
	fetch, _ := req.(*kmsg.ShareFetchRequest)
	fetched, ok := resp.(*kmsg.ShareFetchResponse)
	if ok && len(fetch.Topics)+len(fetched.Topics) == 0 {
		c.idleShareSession = link.Deref(fetch.GroupID) + "\x00" + link.Deref(fetch.MemberID)
	}
	return last != "" && last == c.idleShareSession
}

// changedShareGroup returns the share group whose start offsets a request can change.
func changedShareGroup(req kmsg.Request) (group string, ok bool) {
	switch req := req.(type) {
	case *kmsg.ShareFetchRequest:
		return link.Deref(req.GroupID), true
	case *kmsg.ShareAcknowledgeRequest:
		return link.Deref(req.GroupID), true
	case *kmsg.AlterShareGroupOffsetsRequest:
		return req.GroupID, true
	case *kmsg.DeleteShareGroupOffsetsRequest:
		return req.GroupID, true
	}
	return "", false
}

// saveDeletedGroups saves the deletions that kfake reports, which may be of share groups.
func (e *Engine) saveDeletedGroups(resp *kmsg.DeleteGroupsResponse) error {
	var groups []string
	for i := range resp.Groups {
		g := &resp.Groups[i]
		if g.ErrorCode != 0 {
			continue
		}
		groups = append(groups, g.Group)
		if !e.dir.ShareStarts.Has(g.Group) {
			continue
		}
		if err := e.saveShareStarts(g.Group); err != nil {
			return err
		}
	}
	if len(groups) == 0 {
		return nil
	}
	return e.stopIfWriteFailed(e.dir.DeletedGroups.Add(groups))
}

// saveShareStarts saves the start offsets that a share group has now.
func (e *Engine) saveShareStarts(group string) error {
	var readErr error
	err := e.dir.ShareStarts.Update(group, func() (starts []datadir.ShareStart, _ error) {
		starts, readErr = e.readShareStarts(group)
		return starts, readErr
	})
	if readErr != nil {
		return readErr
	}
	return e.stopIfWriteFailed(err)
}

// readShareStarts requests the start offsets of a share group from kfake.
//
//nolint:contextcheck,nolintlint // it silences the callers: what kfake has applied must be saved, even if the client has gone
func (e *Engine) readShareStarts(group string) ([]datadir.ShareStart, error) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}
	resp, err := requestOnNewConn(context.Background(), e.coordinatorOpener(group), req)
	if err != nil {
		return nil, err
	}
	described, _ := resp.(*kmsg.DescribeShareGroupOffsetsResponse)
	var starts []datadir.ShareStart
	for _, t := range described.Groups[0].Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.StartOffset >= 0 {
				starts = append(starts, datadir.ShareStart{
					Topic: t.TopicID, Partition: p.Partition, Offset: p.StartOffset,
				})
			}
		}
	}
	return starts, kerr.ErrorForCode(described.Groups[0].ErrorCode)
}
