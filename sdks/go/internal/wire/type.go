// Package wire encodes and decodes the frames and messages of Holdfast's native protocol.
//
// Message bodies are Protocol Buffers, and decoders skip unknown fields. The byte slices of a decoded message
// point into the decoded body. A zero value means that a field is absent, except for fields of type [Opt].
package wire

import "fmt"

// Type is the type code in a frame header.
type Type uint16

// Control messages.
const (
	TypeStart                Type = 0x0000
	TypeSuspension           Type = 0x0001
	TypeError                Type = 0x0002
	TypeEnd                  Type = 0x0003
	TypeProposeRunCompletion Type = 0x0005
	TypeRunAck               Type = 0x0007
	TypeRunAttemptFailed     Type = 0x0300
	TypeSuspendRequest       Type = 0x0301
	TypeAwaitingRequest      Type = 0x0302
	TypeAwaiting             Type = 0x0303
	TypeFetchedState         Type = 0x0304
	TypeProposeSchemaNote    Type = 0x0310
	TypeSetTags              Type = 0x0320
	TypeStepOutput           Type = 0x0330
	TypeStepStopped          Type = 0x0331
)

// Commands. The comments list the fields of [Command] that each type uses in addition to [Meta].
const (
	TypeInput               Type = 0x0400 // Headers, Value
	TypeOutput              Type = 0x0401 // Result
	TypeGetLazyState        Type = 0x0402 // Key, CompletionID
	TypeSetState            Type = 0x0403 // Key, Value
	TypeClearState          Type = 0x0404 // Key
	TypeClearAllState       Type = 0x0405
	TypeGetLazyStateKeys    Type = 0x0406 // CompletionID
	TypeGetEagerState       Type = 0x0407 // Key, Result (void if the key is absent)
	TypeGetEagerStateKeys   Type = 0x0408 // Keys
	TypeGetPromise          Type = 0x0409 // Key, CompletionID
	TypePeekPromise         Type = 0x040a // Key, CompletionID
	TypeCompletePromise     Type = 0x040b // Key, Result, CompletionID
	TypeSleep               Type = 0x040c // At, AfterMs, CompletionID
	TypeCall                Type = 0x040d // Target, Value, Headers, Queueing, InvocationIDCompletionID, CompletionID
	TypeOneWayCall          Type = 0x040e // Target, Value, Headers, Queueing, InvocationIDCompletionID, At, AfterMs
	TypeSendSignal          Type = 0x0410 // ID, SignalIndex or SignalName, Result
	TypeRun                 Type = 0x0411 // CompletionID
	TypeAttachInvocation    Type = 0x0412 // ID or Target, CompletionID
	TypeGetInvocationOutput Type = 0x0413 // ID or Target, CompletionID
	TypeCompleteAwakeable   Type = 0x0414 // ID, Result
	TypeReschedule          Type = 0x0440 // ID, At, AfterMs, CompletionID
	TypeWriteStream         Type = 0x0441 // Stream
	TypeAppendList          Type = 0x0442 // Key, Items
	TypeReadList            Type = 0x0443 // Key, Range, CompletionID
	TypeEmitEvent           Type = 0x0444 // Event (Name, Key, Scope), ID, Value
	TypeRequestEvent        Type = 0x0445 // Event, CompletionID
	TypeCancelCalls         Type = 0x0446 // Call
	TypeEndCalls            Type = 0x0447 // CompletionID
)

// Notifications.
const (
	TypeGetLazyStateCompletion        Type = 0x8002
	TypeGetLazyStateKeysCompletion    Type = 0x8006
	TypeGetPromiseCompletion          Type = 0x8009
	TypePeekPromiseCompletion         Type = 0x800a
	TypeCompletePromiseCompletion     Type = 0x800b
	TypeSleepCompletion               Type = 0x800c
	TypeCallCompletion                Type = 0x800d
	TypeCallInvocationIDCompletion    Type = 0x800e
	TypeRunCompletion                 Type = 0x8011
	TypeAttachInvocationCompletion    Type = 0x8012
	TypeGetInvocationOutputCompletion Type = 0x8013
	TypeRescheduleCompletion          Type = 0x8040
	TypeReadListCompletion            Type = 0x8043
	TypeRequestEventCompletion        Type = 0x8045
	TypeEndCallsCompletion            Type = 0x8047
	TypeSignal                        Type = 0xfbff
)

// Frames that apply to the connection or to a whole session. They use no credit.
const (
	TypePing         Type = 0xfc00
	TypePong         Type = 0xfc01
	TypeCloseSession Type = 0xfc02
	TypeCredit       Type = 0xfc03
	TypeGoAway       Type = 0xfc04
	TypeAtWork       Type = 0xfc05
)

// IsCommand reports whether t is in the range of commands.
func (t Type) IsCommand() bool { return t >= 0x0400 && t <= 0x7fff }

// IsNotification reports whether t is in the range of notifications.
func (t Type) IsNotification() bool { return t >= 0x8000 && t <= 0xfbff }

// IsFinal reports whether a message of type t ends its attempt.
func (t Type) IsFinal() bool { return t == TypeEnd || t == TypeSuspension || t == TypeError }

// Completion returns the type of the notification that completes a command of type t, if the command has a
// completion ID. For a call, it is the type of the result.
func (t Type) Completion() Type { return 0x8000 | t&0x03ff }

// String returns the name of t in the protocol, such as "Run".
func (t Type) String() string {
	if name, ok := typeNames[t]; ok {
		return name
	}
	return fmt.Sprintf("0x%04x", uint16(t))
}

var typeNames = map[Type]string{
	TypeStart:                         "Start",
	TypeSuspension:                    "Suspension",
	TypeError:                         "Error",
	TypeEnd:                           "End",
	TypeProposeRunCompletion:          "ProposeRunCompletion",
	TypeRunAck:                        "RunAck",
	TypeRunAttemptFailed:              "RunAttemptFailed",
	TypeSuspendRequest:                "SuspendRequest",
	TypeFetchedState:                  "FetchedState",
	TypeAwaitingRequest:               "AwaitingRequest",
	TypeAwaiting:                      "Awaiting",
	TypeProposeSchemaNote:             "ProposeSchemaNote",
	TypeSetTags:                       "SetTags",
	TypeStepOutput:                    "StepOutput",
	TypeStepStopped:                   "StepStopped",
	TypeInput:                         "Input",
	TypeOutput:                        "Output",
	TypeGetLazyState:                  "GetLazyState",
	TypeSetState:                      "SetState",
	TypeClearState:                    "ClearState",
	TypeClearAllState:                 "ClearAllState",
	TypeGetLazyStateKeys:              "GetLazyStateKeys",
	TypeGetEagerState:                 "GetEagerState",
	TypeGetEagerStateKeys:             "GetEagerStateKeys",
	TypeGetPromise:                    "GetPromise",
	TypePeekPromise:                   "PeekPromise",
	TypeCompletePromise:               "CompletePromise",
	TypeSleep:                         "Sleep",
	TypeCall:                          "Call",
	TypeOneWayCall:                    "OneWayCall",
	TypeSendSignal:                    "SendSignal",
	TypeRun:                           "Run",
	TypeAttachInvocation:              "AttachInvocation",
	TypeGetInvocationOutput:           "GetInvocationOutput",
	TypeCompleteAwakeable:             "CompleteAwakeable",
	TypeReschedule:                    "Reschedule",
	TypeWriteStream:                   "WriteStream",
	TypeAppendList:                    "AppendList",
	TypeReadList:                      "ReadList",
	TypeEmitEvent:                     "EmitEvent",
	TypeRequestEvent:                  "RequestEvent",
	TypeCancelCalls:                   "CancelCalls",
	TypeEndCalls:                      "EndCalls",
	TypeGetLazyStateCompletion:        "GetLazyStateCompletion",
	TypeGetLazyStateKeysCompletion:    "GetLazyStateKeysCompletion",
	TypeGetPromiseCompletion:          "GetPromiseCompletion",
	TypePeekPromiseCompletion:         "PeekPromiseCompletion",
	TypeCompletePromiseCompletion:     "CompletePromiseCompletion",
	TypeSleepCompletion:               "SleepCompletion",
	TypeCallCompletion:                "CallCompletion",
	TypeCallInvocationIDCompletion:    "CallInvocationIdCompletion",
	TypeRunCompletion:                 "RunCompletion",
	TypeAttachInvocationCompletion:    "AttachInvocationCompletion",
	TypeGetInvocationOutputCompletion: "GetInvocationOutputCompletion",
	TypeRescheduleCompletion:          "RescheduleCompletion",
	TypeReadListCompletion:            "ReadListCompletion",
	TypeRequestEventCompletion:        "RequestEventCompletion",
	TypeEndCallsCompletion:            "EndCallsCompletion",
	TypeSignal:                        "Signal",
	TypePing:                          "Ping",
	TypePong:                          "Pong",
	TypeCloseSession:                  "CloseSession",
	TypeCredit:                        "Credit",
	TypeGoAway:                        "GoAway",
	TypeAtWork:                        "AtWork",
}
