// Writes with Go's net/http without retries. Every tenth value is large.
package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

func put(body []byte) string {
	// Wrapping the body in a type that net/http doesn't know prevents automatic retries.
	request, err := http.NewRequest("PUT", os.Getenv("URL"), io.NopCloser(bytes.NewReader(body)))
	if err != nil {
		return err.Error()
	}
	request.ContentLength = int64(len(body))
	request.Header.Set("Authorization", "Bearer "+os.Getenv("TOKEN"))
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err.Error()
	}
	return fmt.Sprint(resp.StatusCode)
}

func main() {
	for i := 0; ; i++ {
		length := 100
		if i%10 == 9 {
			length = 1_000_000
		}
		fmt.Println(put(bytes.Repeat([]byte("x"), length)))
		time.Sleep(500 * time.Millisecond)
	}
}
