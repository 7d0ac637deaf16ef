// The administrative methods of pkg/sr, after all clients have written.
package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

const (
	optionalField = `{"name":"size","type":"int","default":0}`
	requiredField = `{"name":"weight","type":"int"}`
	allVersions   = -2
)

func admin() {
	status := 0
	check := func(what string, body func()) {
		defer func() {
			if err := recover(); err != nil {
				line := regexp.MustCompile(`admin.go:\d+`).FindAll(debug.Stack(), 2)[1]
				fmt.Printf("FAIL schema-registry go: %s: %s: %v\n", what, line, err)
				status = 1
			}
		}()
		body()
		fmt.Println("ok schema-registry go:", what)
	}
	check("each writer's schema has its own id, and all share the references", history)
	check("subjects, versions and ids", listings)
	check("metadata and rule sets", contracts)
	check("compatibility levels", levels)
	check("an import keeps its id and version", modes)
	check("contexts", contexts)
	check("soft and permanent deletion", deletion)
	os.Exit(status)
}

func avroRecord(name, fields string) sr.Schema {
	return sr.Schema{Schema: fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, fields)}
}

func errorCode(_ any, err error) int {
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		return response.ErrorCode
	}
	return must(0, err)
}

func config(results []sr.CompatibilityResult) sr.CompatibilityResult {
	return must(results[0], results[0].Err)
}

func mode(results []sr.ModeResult) sr.Mode { return must(results[0].Mode, results[0].Err) }

func history() {
	ids := map[int]bool{}
	for _, f := range formats {
		symbols := writers(sr.Schema{Schema: string(must(os.ReadFile("order." + f.extension)))})
		versions := must(registry.Schemas(ctx, f.topic+"-value"))
		equal(len(versions), len(symbols)-1)
		for _, version := range versions {
			equal(writers(version.Schema), symbols[:version.Version+1])
			equal(ids[version.ID], false)
			ids[version.ID] = true
		}
		equal(must(registry.SubjectVersions(ctx, "address."+f.extension)), []int{1})
		equal(len(must(registry.SchemaReferences(ctx, "customer."+f.extension, 1))), len(versions))
	}
}

func listings() {
	const subject = "go/list"
	first := must(registry.CreateSchema(ctx, subject, avroRecord("Listed", "")))
	second := must(registry.CreateSchema(ctx, subject, avroRecord("Listed", optionalField)))
	prefix := sr.SubjectPrefix(subject)
	equal(must(registry.SupportedTypes(ctx)), []string{"AVRO", "PROTOBUF", "JSON"})
	equal(must(registry.Subjects(sr.WithParams(ctx, prefix))), []string{subject})
	equal(must(registry.AllSchemas(sr.WithParams(ctx, prefix))), []any{first, second})
	equal(must(registry.AllSchemas(sr.WithParams(ctx, prefix, sr.LatestOnly))), []any{second})
	equal(must(registry.LookupSchema(sr.WithParams(ctx, sr.Normalize), subject, first.Schema)), first)
	equal(must(registry.SchemaTextByID(ctx, first.ID)), first.Schema.Schema)
	equal(must(registry.SchemaTextByVersion(ctx, subject, -1)), second.Schema.Schema)
	equal(must(registry.SubjectsByID(ctx, first.ID)), []string{subject})
	equal(must(registry.SchemaVersionsByID(ctx, second.ID)), []sr.SubjectVersion{{Subject: subject, Version: 2}})
	equal(must(registry.SchemaIDsByGUID(ctx, first.GUID)), []sr.ContextID{{Context: ".", ID: first.ID}})
}

func contracts() {
	const subject = "go-contract"
	schema := avroRecord("Contract", optionalField)
	rule := sr.SchemaRule{Name: "size", Kind: sr.SchemaRuleKindCondition, Mode: sr.SchemaRuleModeWrite, Type: "CEL", Expr: "message.size > 0"}
	schema.SchemaRuleSet = &sr.SchemaRuleSet{DomainRules: []sr.SchemaRule{rule}}
	schema.SchemaMetadata = &sr.SchemaMetadata{Properties: map[string]string{"owner": "sales"}}
	defaults := &sr.SchemaMetadata{Properties: map[string]string{"owner": "none", "tier": "1"}}
	config(registry.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull, DefaultMetadata: defaults}, subject))
	equal(config(registry.Compatibility(ctx, subject)).DefaultMetadata, defaults)
	created := must(registry.CreateSchema(ctx, subject, schema))
	equal(created.SchemaRuleSet, schema.SchemaRuleSet)
	equal(created.SchemaMetadata.Properties, map[string]string{"owner": "sales", "tier": "1"})
}

func levels() {
	const subject = "go-levels"
	must(registry.CreateSchema(ctx, subject, avroRecord("Level", "")))
	changed := avroRecord("Level", requiredField)
	verdict := must(registry.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, 1, changed))
	equal(verdict.Is, false)
	equal(strings.Contains(verdict.Messages[0], "READER_FIELD_MISSING_DEFAULT_VALUE"), true)
	equal(errorCode(registry.CreateSchema(ctx, subject, changed)), 409)
	config(registry.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatForwardTransitive}, subject))
	equal(must(registry.CheckCompatibility(ctx, subject, allVersions, changed)).Is, true)
	equal(config(registry.ResetCompatibility(ctx, subject)).Level, sr.CompatForwardTransitive)
	config(registry.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}))
	equal(config(registry.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)).Level, sr.CompatFull)
	config(registry.ResetCompatibility(ctx))
	equal(config(registry.Compatibility(ctx)).Level, sr.CompatBackward)
}

func modes() {
	const subject, id, version = "go-import", 5000, 7
	schema := avroRecord("Imported", "")
	equal(errorCode(registry.RegisterSchema(ctx, subject, schema, id, version)), 42205)
	mode(registry.SetMode(ctx, sr.ModeImport, subject))
	equal(mode(registry.Mode(ctx, subject)), sr.ModeImport)
	imported := must(registry.CreateSchemaWithIDAndVersion(ctx, subject, schema, id, version))
	equal([]int{imported.ID, imported.Version}, []int{id, version})
	mode(registry.ResetMode(ctx, subject))
	equal(mode(registry.Mode(sr.WithParams(ctx, sr.DefaultToGlobal), subject)), sr.ModeReadWrite)
	next := must(registry.CreateSchema(ctx, subject, avroRecord("Imported", optionalField)))
	equal([]int{next.ID, next.Version}, []int{id + 1, version + 1})
}

func contexts() {
	inContext := sr.InContext(ctx, ".go")
	created := must(registry.CreateSchema(ctx, ":.go:orders", avroRecord("Separate", "")))
	equal(created.ID, 1)
	equal(must(registry.SchemaByID(inContext, 1)), created.Schema)
	equal(slices.Contains(must(registry.Contexts(ctx)), ".go"), true)
	must(registry.DeleteSubject(inContext, "orders", sr.SoftDelete))
	must(registry.DeleteSubject(inContext, "orders", sr.HardDelete))
	succeed(registry.DeleteContext(ctx, ".go"))
	equal(slices.Contains(must(registry.Contexts(ctx)), ".go"), false)
}

func deletion() {
	const subject = "go-deleted"
	first := must(registry.CreateSchema(ctx, subject, avroRecord("Deleted", "")))
	must(registry.CreateSchema(ctx, subject, avroRecord("Deleted", optionalField)))
	succeed(registry.DeleteSchema(ctx, subject, 1, sr.SoftDelete))
	equal(must(registry.SubjectVersions(sr.WithParams(ctx, sr.DeletedOnly), subject)), []int{1})
	equal(must(registry.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), subject, 1)), first)
	succeed(registry.DeleteSchema(ctx, subject, 1, sr.HardDelete))
	equal(errorCode(registry.DeleteSubject(ctx, subject, sr.HardDelete)), 40405)
	equal(must(registry.DeleteSubject(ctx, subject, sr.SoftDelete)), []int{2})
	equal(errorCode(registry.DeleteSubject(ctx, subject, sr.SoftDelete)), 40404)
	equal(must(registry.DeleteSubject(ctx, subject, sr.HardDelete)), []int{2})
	equal(errorCode(registry.SubjectVersions(ctx, subject)), 40401)
}
