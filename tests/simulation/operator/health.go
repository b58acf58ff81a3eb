// Reads a JSON array of {object, script}, and prints each object's health as Argo CD and kstatus
// compute it.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	lua "github.com/yuin/gopher-lua"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/cli-utils/pkg/kstatus/status"
)

type verdict struct {
	Argo    string `json:"argo"`
	Message string `json:"message"`
	Kstatus string `json:"kstatus"`
}

func main() {
	var inputs []struct {
		Object unstructured.Unstructured
		Script string
	}
	check(json.NewDecoder(os.Stdin).Decode(&inputs))
	verdicts := []verdict{}
	for _, input := range inputs {
		result, err := status.Compute(&input.Object)
		check(err)
		argo, message := runScript(input.Script, input.Object.Object)
		verdicts = append(verdicts, verdict{argo, message, result.Status.String()})
	}
	check(json.NewEncoder(os.Stdout).Encode(verdicts))
}

// runScript opens only the base library. Argo CD has a few more by default, but not string.
func runScript(script string, object map[string]any) (health, message string) {
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	lua.OpenBase(state)
	state.SetGlobal("obj", toLua(state, object))
	check(state.DoString(script))
	result := state.CheckTable(-1)
	return string(result.RawGetString("status").(lua.LString)),
		string(result.RawGetString("message").(lua.LString))
}

func toLua(state *lua.LState, value any) lua.LValue {
	switch value := value.(type) {
	case nil:
		return lua.LNil
	case bool:
		return lua.LBool(value)
	case int64:
		return lua.LNumber(value)
	case float64:
		return lua.LNumber(value)
	case string:
		return lua.LString(value)
	case []any:
		table := state.NewTable()
		for _, item := range value {
			table.Append(toLua(state, item))
		}
		return table
	case map[string]any:
		table := state.NewTable()
		for key, item := range value {
			table.RawSetString(key, toLua(state, item))
		}
		return table
	}
	panic(fmt.Sprintf("%T is not a JSON value", value))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
