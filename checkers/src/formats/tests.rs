//! End-to-end tests of the readers and writers.

mod errors;
mod hostile;
mod layouts;
mod meaning;
mod outlines;
mod packing;
mod round_trip;
mod transactions;

use std::io::Cursor;

use super::{OpReader, ReadError, ReadOptions, open};
use crate::history::Op;

fn reader(bytes: impl Into<Vec<u8>>, options: ReadOptions) -> Result<OpReader, ReadError> {
    open(Box::new(Cursor::new(bytes.into())), "history", options)
}

fn read_with(bytes: impl Into<Vec<u8>>, options: ReadOptions) -> Result<Vec<Op>, ReadError> {
    reader(bytes, options)?.collect()
}

fn read(bytes: impl Into<Vec<u8>>) -> Result<Vec<Op>, ReadError> {
    read_with(bytes, ReadOptions::default())
}

fn read_one(bytes: impl Into<Vec<u8>>) -> Op {
    let mut ops = read(bytes).expect("a readable input");
    assert_eq!(ops.len(), 1);
    ops.remove(0)
}

const EDN_SAMPLE: &str = r#"; A history.
{:index 0, :time 3, :type :invoke, :process 0, :f :txn, :value [[:append 3 "é\n"] [:r 4 nil]]}
{:index 1, :time 4, :type :info, :process :nemesis, :f :start, :value #{"n1" 1.5 2N}}
#jepsen.history.Op{:index 2, :time 9, :type :ok, :process 0, :f :txn,
 :value [[:append 3 "é\n"] [:r 4 [1 -2 ##Inf \a 1/2]]], :error #inst "2020-01-01"}
"#;

const JSON_SAMPLE: &str = r#"{"index":0,"time":3,"type":"invoke","process":0,"f":"cas","value":[1,2]}
{"index":1,"time":4,"type":"info","process":"nemesis","f":"kill","value":{"what":"é\u00e9\n"}}
{"index":2,"time":9,"type":"ok","process":0,"f":"cas","value":[true,null,-1.5e3],"key":"x"}
"#;

const LOG_SAMPLE: &str = "INFO  jepsen.util - 0\t:invoke\t:read\tnil
INFO  jepsen.core - Everything's set up
INFO  jepsen.util - 1   :invoke :cas    [1 2]
INFO  jepsen.util - 1   :info   :cas    :timed-out
INFO  jepsen.util - 0   :ok     :read   3
";

const KV_SAMPLE: &str = r#"{:process 0, :type :invoke, :f :get, :key "1", :value nil}
{:process 0, :type :ok, :f :get, :key "1", :value "x 0 0 y"}
"#;

const PLUME_SAMPLE: &str = "w(1,0,0,0)
w(2,-3,0,0)
r(1,0,1,1)
w(2,7,1,-1)

r(2,-3,0,2)";

const AWDIT_SAMPLE: &str = "w 0 1
r 1 0
-----
r 0 1
=====
-----
w 1 2
";

const DBCOP_SAMPLE: &str = r#"{"params":{"id":0,"n_node":2},"info":"é","data":[
[{"events":[{"Write":{"variable":0,"version":1}},{"Read":{"variable":1,"version":null}}],
  "committed":true}],[],
[{"events":[{"Read":{"version":1,"variable":0}}],"committed":false},
 {"events":[{"write":true,"variable":1,"value":5,"success":true},
  {"write":true,"variable":1,"value":6,"success":false}],"success":true}]], "end":"now"}
"#;

const DBCOP_YAML_SAMPLE: &str = "- - events:
    - write:    true
      variable: 0
      value:    1
      success:  true
    - write:    false
      variable: 1
      value:    ~
      success:  true
    success:    true
  - events: []
    success:    true
- - events:
    - write:    true
      variable: 1
      value:    5
      success:  true
    - write:    true
      variable: 1
      value:    6
      success:  false
    success:    false
";

const CALLS_SAMPLE: &str = r#"[{"ClientId":0,"Input":{"Op":1,"Key":"x","Value":"a"},"Call":3,"Output":{"Value":""},"Return":5},
{"ClientId":1,"Input":{"Op":0,"Key":"x"},"Call":4,"Output":{"Value":"a"},"Return":9}]
"#;

const CSV_SAMPLE: &str = "client,op,key,value,output,start,end
0,put,x,a,,3,5
1,get,x,,a,4,9
";

const ETCD_SAMPLE: &str = r#"{"ClientId":1,"Input":{"Type":"txn","LeaseGrant":null,"LeaseRevoke":null,"Range":null,"Txn":{"Conditions":[{"Key":"a","ExpectedRevision":0}],"OperationsOnSuccess":[{"Type":"put-operation","Range":{"Start":"","End":"","Limit":0},"Put":{"Key":"a","Value":{"Value":"1","Hash":0},"LeaseID":0},"Delete":{"Key":""}}],"OperationsOnFailure":[]},"Defragment":null},"Call":3,"Output":{"Txn":{"Failure":false,"Results":[{"KVs":null,"Count":0,"Deleted":0}]},"Range":null,"Revision":2,"PartialResponse":false,"Error":""},"Return":5}
{"ClientId":2,"Input":{"Type":"range","LeaseGrant":null,"LeaseRevoke":null,"Range":{"Start":"a","End":"b","Limit":0,"Revision":0},"Txn":null,"Defragment":null},"Call":6,"Output":{"Txn":null,"Range":{"KVs":[{"Key":"a","Value":{"Value":"1","Hash":0},"ModRevision":2}],"Count":1},"Revision":2,"PartialResponse":false,"Error":""},"Return":8}
{"Request":{"Key":"","Revision":1,"WithPrefix":true},"Responses":[{"Events":[{"Type":"put-operation","Key":"a","Value":{"Value":"1","Hash":0},"Revision":2}],"IsProgressNotify":false,"Revision":2,"Time":5},{"Events":null,"IsProgressNotify":true,"Revision":2,"Time":9}]}
"#;

const CHRONOS_SAMPLE: &str = r#"[{"tid":2,"sid":1,"sts":{"p":7,"l":0},"cts":{"p":7,"l":1},"ops":[{"t":"R","k":1,"v":5},{"t":"r","k":2}]},
{"tid":1,"sid":0,"sts":{"p":3,"l":0},"cts":{"p":5,"l":0},"ops":[{"t":"w","k":1,"v":5}]}]
"#;

const COBRA_SAMPLE: &str = "S 1
W 10 7
R 3200183278 3200183278 8
C 1
S 2
R 1 10 7
=====
S 3
R 3200183278 590553907 9
W 11 7
C 3
";
