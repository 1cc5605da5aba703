import{__toESM as e}from"./rolldown-runtime-BUNDLEHASH.js";import{Command as t,base as n,require_jsx_runtime as r,require_react as i,useQuery as a,useSession as o,useTranslation as s}from"./index-BUNDLEHASH.js";var c=e(i(),1),l=r(),u={namespaceId:`public`,groupName:`DEFAULT_GROUP`,dataId:`app.yaml`},d=(e,t)=>e===`public`?``:t,f=[{name:`Java (Spring)`,install:`com.alibaba.cloud:spring-cloud-starter-alibaba-nacos-config
com.alibaba.cloud:spring-cloud-starter-alibaba-nacos-discovery`,code:({host:e,port:t},{namespaceId:n,groupName:r,dataId:i})=>`# application.properties
spring.application.name=shop
spring.cloud.nacos.server-addr=${e}:${t}${d(n,`
spring.cloud.nacos.config.namespace=${n}
spring.cloud.nacos.discovery.namespace=${n}`)}
spring.config.import=optional:nacos:${i}${r===u.groupName?``:`?group=${r}`}`},{name:`Go`,install:`go get github.com/nacos-group/nacos-sdk-go/v2@v2.3.5`,code:({host:e,port:t},{namespaceId:n,groupName:r,dataId:i})=>`settings := vo.NacosClientParam{
	ClientConfig:  constant.NewClientConfig(${d(n,`constant.WithNamespaceId("${n}")`)}),
	ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig("${e}", ${t})},
}
configs, err := clients.NewConfigClient(settings)
content, err := configs.GetConfig(vo.ConfigParam{DataId: "${i}", Group: "${r}"})`},{name:`Python`,install:`pip install nacos-sdk-python==3.2.0`,code:({host:e,port:t},{namespaceId:n,groupName:r,dataId:i})=>`from v2.nacos import ClientConfigBuilder, ConfigParam, NacosConfigService

settings = ClientConfigBuilder().server_address("${e}:${t}")${d(n,`.namespace_id("${n}")`)}.build()
configs = await NacosConfigService.create_config_service(settings)
content = await configs.get_config(ConfigParam(data_id="${i}", group="${r}"))`},{name:`Node`,install:`npm install nacos@2.6.3`,code:({host:e,port:t},{namespaceId:n,groupName:r,dataId:i})=>`const { NacosConfigClient } = require('nacos');

const configs = new NacosConfigClient({ serverAddr: '${e}:${t}'${d(n,`, namespace: '${n}'`)} });
const content = await configs.getConfig('${i}', '${r}');`},{name:`curl`,install:``,code:({url:e},{namespaceId:t,groupName:n,dataId:r,exists:i,registers:a})=>{let o=`${e}v1`,s=e=>encodeURIComponent(e).replaceAll(`'`,`%27`),c=`dataId=${s(r)}&group=${s(n)}${d(t,`&tenant=${s(t)}`)}`,l=`serviceName=example&ip=127.0.0.1&port=8080${d(t,`&namespaceId=${s(t)}`)}`,u=a?[`curl -d '${l}' ${o}/ns/instance`]:[],f=i?[]:[`curl -d '${c}&content=greeting: hello' ${o}/cs/configs`];return[...u,...f,`curl '${o}/cs/configs?${c}'`].join(`
`)}}];function p({example:e,firstLanguage:r}){let{t:i}=s(),{loginsRequired:u}=o(),[d,p]=c.useState(r),m=function(){let{httpPort:e}=o(),{hostname:t,port:r,protocol:i,origin:s}=location,c=r===String(e),{data:l=c}=a({queryKey:[`serves applications`],queryFn:async()=>(await fetch(`${n()}v1/console/server/state`)).ok,enabled:!c,staleTime:`static`});return l?{host:t,port:r||String(e),url:`${s}${n()===`/`?`/nacos/`:n()}`}:{host:t,port:String(e),url:`${i}//${t}:${e}/nacos/`}}(),h=f.find(({name:e})=>e===d)??f[0];return l.jsxs(l.Fragment,{children:[l.jsx(`div`,{className:`bar`,children:l.jsxs(`fieldset`,{className:`segments languages`,children:[l.jsx(`legend`,{className:`hidden`,children:i(`Language`)}),f.map(({name:e})=>l.jsxs(`label`,{children:[l.jsx(`input`,{type:`radio`,name:`language`,checked:h.name===e,onChange:()=>p(e)}),e]},e))]})}),h.install&&l.jsx(t,{text:h.install}),l.jsx(t,{text:h.code(m,e)}),u&&l.jsx(`p`,{className:`bar second further`,children:i(`Client authentication is enabled: add a username and password.`)})]})}export{p as ConnectionExamples,u as FIRST_CONFIG};