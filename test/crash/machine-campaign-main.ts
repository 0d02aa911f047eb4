/** Runs a campaign of machine-campaign.ts for `runInOwnNetwork`, and reports to it. */
import { type MachineCampaignOptions, runMachineCampaign } from "./machine-campaign.ts";

const options = JSON.parse(process.argv[2]!) as MachineCampaignOptions;
process.on("disconnect", () => process.exit(1));
const report = await runMachineCampaign(options, (text) => process.send!(text));
process.send!(report, () => process.exit());
