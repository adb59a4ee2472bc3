// Writes and reads records with the serializers of confluent-kafka-go. ../README.md describes the commands.
package main

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// format is one entry of schemas.json.
type format struct {
	Name                            string
	Address, Parcel, Value, Invalid json.RawMessage
}

type address struct {
	City string `avro:"city" json:"city"`
}

type parcel struct {
	Sender string    `avro:"sender" json:"sender"`
	Grams  int       `avro:"grams" json:"grams"`
	To     address   `avro:"to" json:"to"`
	Via    []address `avro:"via" json:"via,omitempty"`
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// message returns an empty shop.Parcel.
func message(f format) *dynamicpb.Message {
	var files protoregistry.Files
	check(files.RegisterFile(timestamppb.File_google_protobuf_timestamp_proto))
	var one, two descriptorpb.FileDescriptorProto
	check(protojson.Unmarshal(f.Address, &one))
	check(protojson.Unmarshal(f.Parcel, &two))
	check(files.RegisterFile(must(protodesc.NewFile(&one, &files))))
	return dynamicpb.NewMessage(must(protodesc.NewFile(&two, &files)).Messages().ByName("Parcel"))
}

// register registers both schemas and returns the value. The serializers derive schemas from Go types, which have no references.
func register(client schemaregistry.Client, topic, kind string, f format) *parcel {
	must(client.Register(topic+"-address", schemaregistry.SchemaInfo{Schema: string(f.Address), SchemaType: kind}, false))
	references := []schemaregistry.Reference{{Name: f.Name, Subject: topic + "-address", Version: 1}}
	info := schemaregistry.SchemaInfo{Schema: string(f.Parcel), SchemaType: kind, References: references}
	must(client.Register(topic+"-value", info, false))
	var value parcel
	check(json.Unmarshal(f.Value, &value))
	return &value
}

func write(client schemaregistry.Client, formats map[string]format) {
	show := func(topic string, s serde.Serializer, value any) {
		fmt.Printf("%s %x\n", topic, must(s.Serialize(topic, value)))
	}

	avroConfig := avrov2.NewSerializerConfig()
	avroConfig.AutoRegisterSchemas, avroConfig.UseLatestVersion = false, true
	show("go-avro", must(avrov2.NewSerializer(client, serde.ValueSerde, avroConfig)), register(client, "go-avro", "AVRO", formats["avro"]))

	jsonConfig := jsonschema.NewSerializerConfig()
	jsonConfig.AutoRegisterSchemas, jsonConfig.UseLatestVersion, jsonConfig.EnableValidation = false, true, true
	validating := must(jsonschema.NewSerializer(client, serde.ValueSerde, jsonConfig))
	show("go-json", validating, register(client, "go-json", "JSON", formats["json"]))
	if _, err := validating.Serialize("go-json", formats["json"].Invalid); err == nil {
		log.Panic("the serializer accepts a value that the referenced schema forbids")
	}

	value := message(formats["protobuf"])
	check(protojson.Unmarshal(formats["protobuf"].Value, value))
	show("go-protobuf", must(protobuf.NewSerializer(client, serde.ValueSerde, protobuf.NewSerializerConfig())), value)
}

func read(client schemaregistry.Client, formats map[string]format, topic string, payload []byte) []byte {
	var value parcel
	switch _, kind, _ := strings.Cut(topic, "-"); kind {
	case "avro":
		check(must(avrov2.NewDeserializer(client, serde.ValueSerde, avrov2.NewDeserializerConfig())).DeserializeInto(topic, payload, &value))
	case "json":
		config := jsonschema.NewDeserializerConfig()
		config.EnableValidation = true
		check(must(jsonschema.NewDeserializer(client, serde.ValueSerde, config)).DeserializeInto(topic, payload, &value))
	default:
		into := message(formats[kind])
		check(must(protobuf.NewDeserializer(client, serde.ValueSerde, protobuf.NewDeserializerConfig())).DeserializeInto(topic, payload, into))
		return must(protojson.Marshal(into))
	}
	return must(json.Marshal(value))
}

func main() {
	var formats map[string]format
	check(json.Unmarshal(bytes.ReplaceAll(must(os.ReadFile(os.Args[3])), []byte("LANGUAGE"), []byte("go")), &formats))
	client := must(schemaregistry.NewClient(schemaregistry.NewConfig(os.Args[2])))
	if os.Args[1] == "write" {
		write(client, formats)
		return
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		topic, payload, _ := strings.Cut(lines.Text(), " ")
		fmt.Printf("%s %s\n", topic, read(client, formats, topic, must(hex.DecodeString(payload))))
	}
}
