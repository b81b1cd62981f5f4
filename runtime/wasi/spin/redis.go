package spin

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// redisFunctions returns the functions of both versions. Other tasks of the guest go on while an
// asynchronous one waits.
func redisFunctions() world.Functions {
	all := world.Functions{}
	for _, prefix := range []string{"fermyon:spin/redis#", "spin:redis/redis#"} {
		all[prefix+"[static]connection.open"] = openRedis
		method := prefix + "[method]connection."
		all[method+"publish"] = redisMethod("PUBLISH", 2, nil)
		all[method+"get"] = redisMethod("GET", 1, setPayload)
		all[method+"set"] = redisMethod("SET", 2, nil)
		all[method+"incr"] = redisMethod("INCR", 1, setNumber)
		all[method+"del"] = redisMethod("DEL", 1, setNumber)
		all[method+"sadd"] = redisMethod("SADD", 2, setNumber)
		all[method+"smembers"] = redisMethod("SMEMBERS", 1, setMembers)
		all[method+"srem"] = redisMethod("SREM", 2, setNumber)
		all[method+"execute"] = redisMethod("", 2, setResults)
	}
	return all
}

var (
	errRedisAddress = errors.New("invalid address of a Redis server")
	errRedisType    = errors.New("the reply of Redis has another type")
)

func setRedisError(to abi.Slot, err error) {
	refusal, _ := errors.AsType[redisError](err)
	switch {
	case errors.Is(err, errRedisAddress):
		setNamed(to, "invalid-address")
	case errors.Is(err, errRedisType), strings.HasPrefix(string(refusal), "WRONGTYPE"):
		setNamed(to, "type-error")
	default:
		setNamed(to, "other").SetText(validText(err.Error()))
	}
}

func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

func openRedis(c world.Call) {
	conn, err := dialRedis(c, c.Arg(0).Text(world.MaxText))
	c.Return(err, setRedisError, func(to abi.Slot) { to.SetObject(conn) })
}

// redisMethod returns a method that sends a command, which its arguments follow. If the name is
// empty, the first argument has it. set writes the reply, and may be nil.
func redisMethod(name string, arguments int, set func(world.Call, abi.Slot, []redisValue) error) func(world.Call) {
	return func(c world.Call) {
		conn, command := c.Arg(0).Object().(*redisConn), redisCommand{Call: c, memory: newShare(c.Guest)}
		defer command.memory.release()
		if name != "" {
			command.words = [][]byte{[]byte(name)}
		}
		var err error
		for n := 1; n <= arguments && err == nil; n++ {
			err = command.add(c.Arg(n))
		}
		var reply []redisValue
		if err == nil {
			reply, err = conn.do(c, command.words, command.memory)
		}
		if to := c.Result().SetCase(abi.OK); err == nil && set != nil {
			err = set(c, to, reply)
		}
		if err != nil {
			setRedisError(c.Result().SetCase(abi.Failed), err)
		}
	}
}

// redisCommand copies the words of a command from the guest.
type redisCommand struct {
	world.Call

	memory *share
	words  [][]byte
}

// add adds a text, bytes, a number, a variant with one of them, or a list of these.
func (c *redisCommand) add(v abi.Value) (err error) {
	var word []byte
	switch t := v.Type(); {
	case t.Kind == abi.Variant:
		_, inner := v.Case()
		return c.add(inner)
	case t.Kind == abi.List && t.Elem.Kind != abi.U8:
		for items, n := v.Items(), 0; n < items.Len() && err == nil; n++ {
			err = c.add(items.At(n))
		}
		return err
	case t.Kind == abi.List:
		if err = c.memory.take(len(v.Bytes())); err == nil {
			word = bytes.Clone(v.Bytes())
		}
	case t.Kind == abi.String:
		if err = c.memory.take(v.TextSize()); err == nil {
			word = []byte(v.Text(maxHeld))
		}
	default:
		word = strconv.AppendInt(nil, v.Int(), 10)
		err = c.memory.take(len(word))
	}
	c.words = append(c.words, word)
	takeTurns(c.Call, len(c.words))
	return err
}

// takeTurns lets other guests compute during a long loop.
func takeTurns(c world.Call, item int) {
	if (item+1)%itemsPerTurn == 0 {
		c.Yield(c.Context)
	}
}

func setPayload(_ world.Call, to abi.Slot, reply []redisValue) error {
	switch {
	case len(reply) == 1 && reply[0].kind == redisNil:
		to.SetCase(abi.None)
	case len(reply) == 1 && reply[0].kind == redisBinary:
		to.SetCase(abi.Some).SetBytes(reply[0].bytes)
	default:
		return errRedisType
	}
	return nil
}

func setNumber(_ world.Call, to abi.Slot, reply []redisValue) error {
	if len(reply) != 1 || reply[0].kind != redisInteger {
		return errRedisType
	}
	to.SetUint(uint64(reply[0].number))
	return nil
}

func setMembers(c world.Call, to abi.Slot, reply []redisValue) error {
	for _, v := range reply {
		if v.kind != redisBinary || validText(string(v.bytes)) != string(v.bytes) {
			return fmt.Errorf("%w: a member is not a text", errRedisType)
		}
	}
	out := to.SetLen(len(reply))
	for n, v := range reply {
		out.At(n).SetText(string(v.bytes))
		takeTurns(c, n)
	}
	return nil
}

// setResults writes the reply to any command. As in Spin, a reply that is only nil has no values.
func setResults(c world.Call, to abi.Slot, reply []redisValue) error {
	if len(reply) == 1 && reply[0].kind == redisNil {
		reply = nil
	}
	out := to.SetLen(len(reply))
	for n, v := range reply {
		switch value := out.At(n).SetCase(int(v.kind)); v.kind {
		case redisNil:
		case redisStatus:
			value.SetText(validText(string(v.bytes)))
		case redisInteger:
			value.SetUint(uint64(v.number))
		case redisBinary:
			value.SetBytes(v.bytes)
		}
		takeTurns(c, n)
	}
	return nil
}
